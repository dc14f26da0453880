// Makes the parts of mdBook's pages that need a mouse work by keyboard too.

const contentsToggle = document.getElementById("mdbook-sidebar-toggle");
if (contentsToggle) {
  contentsToggle.setAttribute("role", "button");
  contentsToggle.tabIndex = 0;
  contentsToggle.addEventListener("keydown", event => {
    if (event.key !== "Enter" && event.key !== " ") return;
    event.preventDefault();
    contentsToggle.click();
  });
}

// These scroll sideways in a narrow window.
for (const block of document.querySelectorAll("pre > code, .table-wrapper")) block.setAttribute("tabindex", "0");
