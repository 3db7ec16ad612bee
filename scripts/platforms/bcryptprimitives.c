/* Rust's standard library gets random numbers from this DLL, which Windows 10 has and Wine 8 lacks. For tests only. */
#include <windows.h>

#include <ntsecapi.h>

__declspec(dllexport) BOOL WINAPI ProcessPrng(PBYTE buffer, SIZE_T length) {
    for (SIZE_T done = 0; done < length;) {
        ULONG count = (ULONG)min(length - done, 65536);
        /* The real function cannot fail, so callers do not check its result. */
        if (!RtlGenRandom(buffer + done, count)) abort();
        done += count;
    }
    return TRUE;
}
