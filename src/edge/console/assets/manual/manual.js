// Adds the search, the theme switch and copy buttons to a page of the manual.

import { searchButton } from "../shell/search.js";
import { menuToggle } from "../shell/sidebar.js";
import { manualSource } from "../shell/sources.js";
import { themeSwitch } from "../shell/theme.js";
import { copyButton } from "../ui/copy.js";
import { h } from "../ui/dom.js";
import { icon } from "../ui/icons.js";

document.querySelector(".brand")?.after(
  searchButton("Search the manual", () => [manualSource(20)]),
  menuToggle(),
);
const back = document.querySelector(".sidebar-footer a");
back?.prepend(icon("chevron-left"));
back?.after(themeSwitch());
document.querySelector("#menu [aria-current]")?.scrollIntoView({ block: "nearest" });

for (const block of document.querySelectorAll("pre")) {
  const wrapper = h("div", { class: "manual-code" });
  block.replaceWith(wrapper);
  wrapper.append(block, copyButton(withoutPrompts(block.textContent.trimEnd()), "Copy"));
}

/**
 * Returns only the commands of a terminal transcript. Other text is returned unchanged.
 * @param {string} text
 */
function withoutPrompts(text) {
  return text.match(/(?<=^\$ )(?:.*\\\n)*.*/gm)?.join("\n") ?? text;
}
