// The user's decisions about the conflicts of an import.

/** The decisions for one file: one for all conflicts, and the names that get the other. */
export class Decisions {
    #acceptsAll = false;
    /** @type {Set<string>} */
    #exceptions = new Set();

    /**
     * Records the choice for one conflict, or for all of them.
     * @param {HTMLInputElement} radio
     */
    decide(radio) {
        const accepts = radio.value === 'accept';
        const names = radio.getAttribute('data-names')?.split(',');
        if (!names) {
            this.#acceptsAll = accepts;
            this.#exceptions.clear();
            return;
        }

        for (const name of names) {
            if (accepts === this.#acceptsAll) this.#exceptions.delete(name);
            else this.#exceptions.add(name);
        }
    }

    /** Returns the parameters of the import. The server keeps the schedule in the conflicts that they omit. */
    parameters() {
        const names = [...this.#exceptions].join(',');
        return this.#acceptsAll ? { accept: 'all', keep: names } : { accept: names, keep: '' };
    }
}
