// The tracks that the user has ticked, on any page of the table.

/** @template {{id: string}} Track */
export class Selection {
  /** @type {Map<string, Track>} */
  #chosen = new Map();
  /** @type {Track[]} */
  #shown = [];
  /** Where a range starts. */
  #lastId = "";

  get size() {
    return this.#chosen.size;
  }

  /** In the order in which they were chosen. */
  get tracks() {
    return [...this.#chosen.values()];
  }

  /** @param {string} id */
  has(id) {
    return this.#chosen.has(id);
  }

  /**
   * Takes the rows of the table, which may be newer than the chosen ones.
   * @param {Track[]} tracks
   */
  setShown(tracks) {
    this.#shown = tracks;
    this.add(tracks.filter(track => this.has(track.id)));
  }

  /** @param {Track[]} tracks */
  add(tracks) {
    for (const track of tracks) this.#chosen.set(track.id, track);
  }

  /**
   * @param {string} id
   * @param {{isRange: boolean}} options A range includes the rows up to the one that was toggled before.
   */
  toggle(id, { isRange }) {
    const [index, last] = [id, this.#lastId].map(wanted => this.#shown.findIndex(track => track.id === wanted));
    const other = isRange && last >= 0 ? last : index;
    const rows = this.#shown.slice(Math.min(index, other), Math.max(index, other) + 1);
    if (this.has(id)) for (const track of rows) this.#chosen.delete(track.id);
    else this.add(rows);
    this.#lastId = id;
  }

  clear() {
    this.#chosen.clear();
    this.#lastId = "";
  }
}
