// The switch between the light, dark and system themes.

import { icon } from "../ui/icons.js";
import { segmented } from "../ui/layout.js";

/** The storage key, which `boot.js` also reads. */
const THEME_KEY = "theme";

export function themeSwitch() {
  const { dataset } = document.documentElement;
  const options = [
    { value: "light", label: icon("sun"), title: "Light theme" },
    { value: "dark", label: icon("moon"), title: "Dark theme" },
    { value: "system", label: icon("monitor"), title: "System theme" },
  ];
  const element = segmented("Theme", options, dataset.theme ?? "system", (theme) => {
    dataset.theme = theme;
    localStorage.setItem(THEME_KEY, theme);
  });
  element.classList.add("theme-switch");
  return element;
}
