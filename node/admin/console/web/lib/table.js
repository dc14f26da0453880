// A table with search, sorting and pages, which can be updated while it is in use.

import { h, patch, setText } from "./dom.js";
import { formatNumber } from "./format.js";
import { announce } from "./toast.js";
import { button, emptyState } from "./ui.js";

/** @typedef {import("./dom.js").Child} Child */
/**
 * @template Row
 * @typedef {object} Column
 * @property {string} label
 * @property {(row: Row) => Child} cell
 * @property {(row: Row) => string | number} [sort] Makes the column sortable by this key.
 * @property {string} [order] Makes the column sortable by the caller, which receives this name in `onOrder`.
 * @property {boolean} [numeric]
 * @property {boolean} [wide] Takes the spare width.
 * @property {boolean} [actions] Holds buttons; its heading is only for screen readers.
 */
/**
 * @template Row
 * @typedef {object} TableOptions
 * @property {string} label
 * @property {Column<Row>[]} columns
 * @property {(row: Row) => string | number} key
 * @property {Child} [empty] Shown instead of a table without rows.
 * @property {(row: Row) => string} [search] The text in which the search field looks.
 * @property {number} [pageSize]
 * @property {(order: string) => void} [onOrder] Requests the rows in another order. A leading "-" reverses it.
 */

/** A shorter table needs no search field. */
const SEARCH_FROM_ROWS = 8;
const collator = new Intl.Collator("en", { numeric: true });

/** @param {Column<any>} column */
function classOf({ numeric, wide, actions }) {
  return [numeric && "numeric", wide && "wide", actions && "actions"].filter(Boolean).join(" ") || null;
}

/** @template Row */
class Table {
  /** @type {Row[]} */
  #rows = [];
  /** @type {Map<string | number, HTMLTableRowElement>} */
  #shown = new Map();
  /** @type {Column<Row> | undefined} */
  #sortedBy;
  #descending = false;
  #order = "";
  #page = 0;
  #options;
  #body = h("tbody");
  #range = h("span", { class: "muted small" });
  #search = h("input", { type: "search", placeholder: "Search", class: "table-search" });
  #previous = button("Previous", () => this.#turn(-1), { small: true, icon: "left" });
  #next = button("Next", () => this.#turn(1), { small: true, icon: "right" });
  #pager = h("div", { class: "pager" }, this.#range, this.#previous, this.#next);
  #noMatch = emptyState({ icon: "search", title: "Nothing matches", text: "Try a shorter search." });
  #empty;
  #table;

  /** @param {TableOptions<Row>} options */
  constructor(options) {
    this.#options = options;
    this.#search.setAttribute("aria-label", `Search ${options.label}`);
    this.#search.addEventListener("input", () => {
      this.#page = 0;
      this.#draw();
    });
    this.#empty = h("div", {}, options.empty);
    this.#table = h(
      "table",
      { "aria-label": options.label },
      h(
        "thead",
        {},
        h(
          "tr",
          {},
          options.columns.map(column => this.#heading(column)),
        ),
      ),
      this.#body,
    );
    this.element = h(
      "div",
      { class: "table", tabindex: -1, hidden: true },
      options.search && this.#search,
      h("div", { class: "scroll-x" }, this.#table),
      this.#empty,
      this.#noMatch,
      this.#pager,
    );
  }

  /**
   * @param {Row[]} rows
   * @param {string} [order] The order in which the caller has sorted the rows.
   */
  update(rows, order) {
    this.#rows = rows;
    if (order !== undefined) {
      this.#order = order;
      this.#markSorted(
        this.#options.columns.find(column => column.order === order.replace(/^-/, "")),
        order.startsWith("-"),
      );
    }
    this.element.hidden = false;
    this.#draw();
  }

  /** @param {Row} row */
  latest(row) {
    const { key } = this.#options;
    return this.#rows.find(other => key(other) === key(row)) ?? row;
  }

  /**
   * @param {Column<Row> | undefined} column
   * @param {boolean} isDescending
   */
  #markSorted(column, isDescending) {
    this.#table.querySelectorAll("th").forEach((heading, index) => {
      if (this.#options.columns[index] === column)
        heading.setAttribute("aria-sort", isDescending ? "descending" : "ascending");
      else heading.removeAttribute("aria-sort");
    });
  }

  /** @param {Column<Row>} column */
  #heading(column) {
    const heading = h("th", { scope: "col", class: classOf(column) });
    const onclick = () => {
      if (column.order) {
        const [first, second] = column.numeric
          ? [`-${column.order}`, column.order]
          : [column.order, `-${column.order}`];
        return this.#options.onOrder?.(this.#order === first ? second : first);
      }
      this.#descending = this.#sortedBy === column ? !this.#descending : Boolean(column.numeric);
      this.#sortedBy = column;
      this.#page = 0;
      this.#markSorted(column, this.#descending);
      this.#draw();
    };
    if (column.sort || column.order) heading.append(h("button", { type: "button", onclick }, column.label));
    else heading.append(h("span", { class: column.actions && "visually-hidden" }, column.label || "Actions"));
    return heading;
  }

  /** @param {number} pages */
  #turn(pages) {
    this.#page += pages;
    this.#draw();
    announce(this.#range.textContent ?? "");
  }

  #matching() {
    const { search } = this.#options;
    const words = this.#search.value.toLowerCase().split(/\s+/).filter(Boolean);
    const rows = this.#rows.filter(row => words.every(word => search?.(row).toLowerCase().includes(word)));
    const sort = this.#sortedBy?.sort;
    if (!sort) return rows;
    return rows.sort((first, second) => {
      const [a, b] = this.#descending ? [sort(second), sort(first)] : [sort(first), sort(second)];
      return typeof a === "number" && typeof b === "number" ? a - b : collator.compare(String(a), String(b));
    });
  }

  #draw() {
    const { pageSize = 50 } = this.#options;
    const rows = this.#matching();
    const lastPage = Math.max(0, Math.ceil(rows.length / pageSize) - 1);
    this.#page = Math.max(0, Math.min(this.#page, lastPage));
    const start = this.#page * pageSize;
    const visible = rows.slice(start, start + pageSize);
    this.#drawRows(visible);
    this.#search.hidden = this.#rows.length < SEARCH_FROM_ROWS && !this.#search.value;
    this.#table.hidden = rows.length === 0;
    this.#empty.hidden = this.#rows.length > 0;
    this.#noMatch.hidden = rows.length > 0 || this.#rows.length === 0;
    this.#pager.hidden = lastPage === 0;
    this.#previous.setAttribute("aria-disabled", String(this.#page === 0));
    this.#next.setAttribute("aria-disabled", String(this.#page === lastPage));
    setText(
      this.#range,
      `${formatNumber(start + 1)} to ${formatNumber(start + visible.length)} of ${formatNumber(rows.length)}`,
    );
  }

  /** @param {Row[]} rows */
  #drawRows(rows) {
    const { columns, key } = this.#options;
    const focused = this.#body.contains(document.activeElement) ? document.activeElement : null;
    const keys = new Set(rows.map(key));
    for (const [id, element] of this.#shown) {
      if (keys.has(id)) continue;
      element.remove();
      this.#shown.delete(id);
    }
    rows.forEach((row, index) => {
      const element =
        this.#shown.get(key(row)) ??
        h(
          "tr",
          {},
          columns.map(column => h("td", { class: classOf(column), "data-label": column.label })),
        );
      this.#shown.set(key(row), element);
      columns.forEach((column, position) => patch(element.cells[position], column.cell(row)));
      if (this.#body.rows[index] !== element) this.#body.insertBefore(element, this.#body.rows[index] ?? null);
    });
    // Moving or removing a row drops its focus, which would send keyboard users back to the top of the page.
    if (focused instanceof HTMLElement && !this.#body.contains(document.activeElement)) {
      (focused.isConnected ? focused : this.element).focus({ preventScroll: true });
    }
  }
}

/**
 * The table appears with the first call of `update`. A cell whose content is unchanged keeps its event listeners,
 * so a button that opens a form must get its row from `latest`.
 * @template Row
 * @param {TableOptions<Row>} options
 * @returns {{element: HTMLElement, update: (rows: Row[], order?: string) => void, latest: (row: Row) => Row}}
 */
export function table(options) {
  const instance = new Table(options);
  return {
    element: instance.element,
    update: (rows, order) => instance.update(rows, order),
    latest: row => instance.latest(row),
  };
}
