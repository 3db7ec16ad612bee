// Delays each positioned write of a program, when it is preloaded. Databases write this way. The
// delay comes first, so a program that is killed meanwhile has not made the write.
#define _GNU_SOURCE
#include <sys/syscall.h>
#include <unistd.h>

#define DELAY_MICROSECONDS 3000

ssize_t pwrite64(int file, const void *bytes, size_t length, off64_t offset) {
    usleep(DELAY_MICROSECONDS);
    return syscall(SYS_pwrite64, file, bytes, length, offset);
}
