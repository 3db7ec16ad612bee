import { beforeEach, expect, it, vi } from "vitest";
import { excerpt, findMessages, HITS_MAX } from "../src/messages/find";

const api = vi.hoisted(() => ({ get: vi.fn(), post: vi.fn() }));
vi.mock("../src/api", () => api);
beforeEach(() => void vi.resetAllMocks());

const page = (texts: string[], older: string | null) => ({ label: "bob", older, letters: texts.map((text, at_ms) => ({ text, at_ms, sent: false })) });
const find = (signal = new AbortController().signal) => findMessages([{ with: "b" }], "tax", signal);

it("searches beyond pages without a match", async () => {
  api.get.mockResolvedValueOnce(page([], "7.9")).mockResolvedValueOnce(page(["Tax return"], null));
  expect((await find()).map(({ text }) => text)).toEqual(["Tax return"]);
  expect(api.get).toHaveBeenLastCalledWith(expect.stringContaining("before=7.9"));
});

it("stops when it has enough matches, or is cancelled", async () => {
  api.get.mockResolvedValue(page(Array(60).fill("tax"), "1.1"));
  expect(await find()).toHaveLength(HITS_MAX + 1);
  expect(api.get).toHaveBeenCalledTimes(2);
  const search = new AbortController();
  const found = find(search.signal);
  search.abort();
  await found;
  expect(api.get).toHaveBeenCalledTimes(3);
});

it("ignores matches inside tickets", async () => {
  api.get.mockResolvedValue(page(["photo kith1qtaxq"], null));
  api.post.mockResolvedValue({ results: [{ rest: "photo" }] });
  expect(await find()).toEqual([]);
});

it("takes the search text literally, and cuts between characters", () => {
  expect(excerpt("😀😀😀A.*(😀😀😀", "a.*(", 2)).toEqual(["…😀😀", "A.*(", "😀😀…"]);
  expect(excerpt("a-b c", "-b", Infinity)).toEqual(["a", "-b", " c"]);
});
