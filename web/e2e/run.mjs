// npm run e2e [-- WORD]: the browser tests whose files have WORD in their name. KITH_NODE names the program,
// CHROMIUM the browser.

import { readdirSync } from "node:fs";
import { availableParallelism } from "node:os";
import { fileURLToPath } from "node:url";
import { run } from "node:test";
import { spec } from "node:test/reporters";
import { chromiumPath } from "./harness/browser.mjs";
import { nodePath } from "./harness/daemons.mjs";

const FILE_MS = 900_000;
/** These files measure times, so nothing runs beside them. */
const TIMED = /\/(measures|network|present)\.test\.mjs$/;

for (const missing of [nodePath, chromiumPath]) {
  try {
    missing();
  } catch (error) {
    console.error(error.message);
    process.exit(2);
  }
}
const here = fileURLToPath(new URL(".", import.meta.url));
const word = process.argv[2] ?? "";
const files = readdirSync(here).filter((name) => name.endsWith(".test.mjs") && name.includes(word)).sort().map((name) => here + name);
if (files.length === 0) {
  console.error(`no test file has "${word}" in its name`);
  process.exit(2);
}
await runFiles(files.filter((file) => !TIMED.test(file)), availableParallelism());
await runFiles(files.filter((file) => TIMED.test(file)), 1);

async function runFiles(files, concurrency) {
  if (files.length === 0) return;
  const tests = run({ files, concurrency, timeout: FILE_MS });
  tests.on("test:fail", () => {
    process.exitCode = 1;
  });
  for await (const text of tests.compose(spec)) process.stdout.write(text);
}
