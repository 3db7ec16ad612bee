import { defineConfig } from "vite";

const transitions = new URL("src/network/transitions.ts", import.meta.url).pathname;

// The daemon's pages allow no inline script and no source but itself, so nothing is inlined.
export default defineConfig({
  base: "/",
  resolve: { alias: { "d3-transition": transitions, "d3-interpolate": transitions } },
  // Children as arguments take less space than children as a property.
  oxc: {
    jsx: { runtime: "classic", pragma: "_h", pragmaFrag: "_Fragment" },
    jsxInject: 'import { h as _h, Fragment as _Fragment } from "preact"',
  },
  build: {
    target: "es2022",
    assetsInlineLimit: 0,
    modulePreload: { polyfill: false },
    reportCompressedSize: false,
    // One file for everything that the first view needs.
    rolldownOptions: { output: { codeSplitting: { groups: [{ name: "index", tags: ["$initial"] }] } } },
  },
  server: { host: "127.0.0.1", proxy: { "/api": "http://127.0.0.1:8790" } },
});
