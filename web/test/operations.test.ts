import { expect, expectTypeOf, it, vi } from "vitest";
import { call, read } from "../src/operations";
import type { ConflictSides } from "../src/shapes";

vi.mock("../src/api", () => ({ get: async (path: string) => path, post: async (...request: unknown[]) => request }));

it("encodes parameters in the path and in the query", async () => {
  expect(await read("why/{who}", { who: "a/b $&?" })).toBe("why/a%2Fb%20%24%26%3F");
  expect(await read("folders/conflict", { path: "/x&y=+" })).toBe("folders/conflict?path=%2Fx%26y%3D%2B");
  expect(await read("folders", {})).toBe("folders");
});

it("sends an empty object for an operation without a body", async () => {
  expect(await call("reload", null)).toEqual(["reload", {}]);
  expect(await call("ping", { who: "nas" })).toEqual(["ping", { who: "nas" }]);
});

it("lets the compiler refuse what the daemon would", () => {
  expectTypeOf(read("folders/conflict", { path: "/x" })).resolves.toExtend<ConflictSides>();
  // @ts-expect-error There is no such route.
  void read("folders/conflicted", { path: "/x" });
  // @ts-expect-error A parameter is missing.
  void read("folders/conflict", {});
  // @ts-expect-error The field has another name.
  void call("ping", { whom: "nas" });
});
