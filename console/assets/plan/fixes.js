// Lists the fixes for the selected leg's violations on its card. Pointing at a fix shows the server's preview on the
// board, and a click applies it.

import { ApiError } from '../board/fetch.js';
import { KINDS, WORST_FIRST } from '../board/marks.js';
import { button, make } from '../board/page.js';
import { staysOf } from '../board/words.js';
import { pickedLegs } from './actions.js';
import { breachLines } from './breaches.js';
import { outcomeOf } from './effects.js';
import { quoted } from './statements.js';

/** @typedef {import('../board/board.js').Board} Board */
/** @typedef {import('./hand.js').Change} Change */
/** @typedef {{ kind: string, leg: string }} Subject */

/** The kinds of violations that have fixes, starting with those of turns. */
const FIXABLE = WORST_FIRST.filter(it => it.has_fixes).sort((a, b) => Number(b.is_turn) - Number(a.is_turn));

const FIXES = 'SELECT description, fix FROM suggest_fixes($1, $2::uuid) ORDER BY rank';

/** The time for which a selection or the pointer must rest before the server is asked, in milliseconds. */
const RESTS_AFTER = 120;

/**
 * Returns the violations of the only selected leg, including those of the turn before it.
 * @param {Board} board
 * @returns {Subject[]}
 */
function subjectsOf(board) {
    const [leg, other] = pickedLegs(board);
    if (!leg || other) return [];
    const previous = staysOf(board, leg).before?.leg;
    const inbound = previous ? board.store.after(previous).filter(it => it.other === leg.id) : [];
    return [inbound, board.store.after(leg)].flatMap(found =>
        FIXABLE.flatMap(({ kind }) =>
            found
                .filter(it => it.kind === kind)
                .slice(0, 1)
                .map(it => ({ kind, leg: it.leg })),
        ),
    );
}

export class Fixes {
    #element = make('section', { class: 'fixes', 'aria-label': 'Fixes', hidden: '' });
    /** The violations whose fixes are listed, as JSON. */
    #listed = '';
    #listing = new AbortController();
    #previewing = new AbortController();

    /**
     * @param {import('./changes.js').Changes} changes
     * @param {import('./access.js').Access} access
     */
    constructor(changes, access) {
        const { board } = changes;
        this.board = board;
        this.changes = changes;
        this.access = access;
        board.panelActions.prepend(this.#element);
        for (const name of ['pick', 'legs', 'lines']) board.addEventListener(name, () => this.#update());
        // Any change can outdate a fix, even if the violation remains.
        board.addEventListener('saved', () => {
            this.#listed = '';
            this.#update();
        });
    }

    #update() {
        const subjects = this.access.refusal ? [] : subjectsOf(this.board);
        if (JSON.stringify(subjects) === this.#listed) return;
        this.#listed = JSON.stringify(subjects);
        this.#hide();
        this.#listing.abort();
        this.#listing = new AbortController();
        const { signal } = this.#listing;
        this.#element.hidden = !subjects.length;
        this.#element.replaceChildren(make('p', { class: 'quiet' }, 'Looking for fixes…'));
        if (subjects.length) setTimeout(() => void this.#list(subjects, signal), RESTS_AFTER);
    }

    /** @param {Subject[]} subjects @param {AbortSignal} signal */
    async #list(subjects, signal) {
        const content = [];
        try {
            for (const { kind, leg } of subjects) {
                const rows = await this.board.remote.rows(FIXES, [kind, leg], signal);
                content.push(
                    make('h3', {}, `Fixes: ${KINDS[kind].name}`),
                    ...rows.map(([text, fix]) => this.#button(text ?? '', fix ?? '')),
                );
                if (!rows.length)
                    content.push(make('p', { class: 'quiet' }, 'No single swap, delay or unassignment ends it.'));
            }
        } catch (error) {
            if (signal.aborted) return;
            if (!(error instanceof ApiError)) throw error;
            content.push(make('p', { class: 'quiet' }, `No fixes: ${error.message}`));
        }
        if (!signal.aborted) this.#element.replaceChildren(...content);
    }

    /** @param {string} title @param {string} fix */
    #button(title, fix) {
        /** @type {Change} */
        const change = { title, statements: [{ sql: `CALL apply_fix(${quoted(fix)})` }], moves: [] };
        const element = button(
            title,
            () => {
                this.#hide();
                this.board.surface.focus({ preventScroll: true });
                if (!this.access.check()) return;
                element.disabled = true;
                void this.changes.make(change).then(() => {
                    this.#listed = '';
                    this.#update();
                });
            },
            'Click to apply this fix',
        );
        for (const name of ['pointerenter', 'focus'])
            element.addEventListener(name, () => this.#point(change, element));
        for (const name of ['pointerleave', 'blur']) element.addEventListener(name, () => this.#hide());
        return element;
    }

    /** @param {Change} change @param {HTMLElement} element */
    #point(change, element) {
        this.#previewing.abort();
        this.#previewing = new AbortController();
        const { signal } = this.#previewing;
        setTimeout(() => void this.#preview(change, element, signal), RESTS_AFTER);
    }

    /** @param {Change} change @param {HTMLElement} element @param {AbortSignal} signal */
    async #preview(change, element, signal) {
        const { board } = this;
        try {
            const { effects, breaches } = await this.changes.preview(change, signal, true);
            if (signal.aborted || !effects) return;
            this.changes.layer.show(this, effects.drawn);
            element.classList.add('is-shown');
            const { warnings, ended } = breachLines(breaches);
            board.say(`Preview: ${[...warnings, ...outcomeOf(effects), ...ended].join(' · ')}`, [], this);
        } catch (error) {
            if (signal.aborted) return;
            if (!(error instanceof ApiError)) throw error;
            board.fail(error);
        }
    }

    #hide() {
        const { board } = this;
        this.#previewing.abort();
        this.changes.layer.hide(this);
        this.#element.querySelector('.is-shown')?.classList.remove('is-shown');
        if (board.subject === this) board.say('');
    }
}
