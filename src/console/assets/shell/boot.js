// Applies the saved theme. This is a blocking script rather than a module, so that it runs before the first paint.

document.documentElement.dataset.theme = localStorage.getItem("theme") ?? "system";
