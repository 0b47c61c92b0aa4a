// The search excludes a word that starts with a dash, so a query such as --dry-run would find nothing.
// This removes those dashes before the theme reads the query, which it does when a key is released.
const searchField = document.querySelector("[data-md-component=search-query]");

searchField.addEventListener("input", () => {
  const query = searchField.value.replace(/(^|\s)-+(?=\w)/g, "$1");
  const removed = searchField.value.length - query.length;
  if (removed > 0) {
    const cursor = Math.max(0, searchField.selectionStart - removed);
    searchField.value = query;
    searchField.setSelectionRange(cursor, cursor);
  }
});
