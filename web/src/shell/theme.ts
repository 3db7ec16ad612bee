// The theme: that of the system, unless the user chooses another.

import { signal } from "@preact/signals";

const STORED = "kith-theme";
const system = matchMedia("(prefers-color-scheme: dark)");

export const theme = signal("");

function apply(): void {
  const name = localStorage.getItem(STORED) ?? (system.matches ? "dark" : "light");
  document.documentElement.dataset["theme"] = name;
  theme.value = name;
}

export function followTheme(): void {
  apply();
  system.addEventListener("change", apply);
}

export function switchTheme(): void {
  localStorage.setItem(STORED, theme.value === "dark" ? "light" : "dark");
  apply();
}
