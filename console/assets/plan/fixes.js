// Lists the fixes for the selected leg's violations on its card. Pointing at a fix shows the server's preview on the
// board, and a click applies it.

import { drawBar } from '../board/bar.js';
import { rowOf } from '../board/draw.js';
import { ApiError } from '../board/fetch.js';
import { KINDS } from '../board/marks.js';
import { button, make } from '../board/page.js';
import { look } from '../board/theme.js';
import { staysOf } from '../board/words.js';
import { pickedLegs } from './actions.js';
import { outcomeOf, timeOf } from './effects.js';
import { quoted } from './statements.js';
import { worded } from './words.js';

/** @typedef {import('../board/board.js').Board} Board */
/** @typedef {import('./hand.js').Change} Change */
/** @typedef {{ kind: 'continuity'|'ground_time'|'maintenance', leg: string }} Subject */

const FIXABLE = /** @type {const} */ (['continuity', 'ground_time', 'maintenance']);

/** The fixes of a future leg leave departed legs alone. */
const FIXES = `SELECT description, fix FROM legs,
    suggest_fixes($1, id, not_before => CASE WHEN departure_time > now() THEN now() END) WHERE id = $2::uuid ORDER BY rank`;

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
        FIXABLE.flatMap(kind => found.filter(it => it.kind === kind).slice(0, 1).map(it => ({ kind, leg: it.leg }))));
}

export class Fixes {
    #element = make('section', { class: 'fixes', 'aria-label': 'Fixes', hidden: '' });
    /** The violations whose fixes are listed, as JSON. */
    #listed = '';
    #listing = new AbortController();
    #previewing = new AbortController();
    /**
     * The changed legs of the fix under the pointer.
     * @type {import('./effects.js').Effects['legs']}
     */
    #shown = [];
    /** Whether a preview has expanded the aircraft without legs in view. */
    #hasUnfolded = false;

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
        board.layer(context => this.#paint(context));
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
                content.push(make('h3', {}, `Fixes: ${KINDS[kind].name}`), ...rows.map(([text, fix]) => this.#button(worded(text ?? ''), fix ?? '')));
                if (!rows.length) content.push(make('p', { class: 'quiet' }, 'No single swap, delay or unassignment ends it.'));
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
        const element = button(title, () => {
            this.#hide();
            this.board.surface.focus({ preventScroll: true });
            if (!this.access.check()) return;
            element.disabled = true;
            void this.changes.make(change).then(() => {
                this.#listed = '';
                this.#update();
            });
        }, 'Click to apply this fix');
        for (const name of ['pointerenter', 'focus']) element.addEventListener(name, () => this.#point(change, element));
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
            const { effects } = await this.changes.preview(change, signal);
            if (signal.aborted || !effects) return;
            this.#shown = effects.legs;
            element.classList.add('is-shown');
            const targets = effects.legs.flatMap(it => it.after?.aircraft ?? []);
            if (!board.rows.isOpen && targets.some(({ registration }) => !board.lines.some(it => it.registration === registration))) {
                this.#hasUnfolded = true;
                board.unfold();
            }
            board.say(`Preview: ${outcomeOf(effects).join(' · ')}`);
            board.redraw();
        } catch (error) {
            if (signal.aborted) return;
            if (!(error instanceof ApiError)) throw error;
            board.fail(error);
        }
    }

    #hide() {
        const { board } = this;
        this.#previewing.abort();
        if (!this.#shown.length) return;
        this.#shown = [];
        this.#element.querySelector('.is-shown')?.classList.remove('is-shown');
        if (this.#hasUnfolded && board.rows.isOpen) board.unfold();
        this.#hasUnfolded = false;
        if (board.parts.said.textContent?.startsWith('Preview: ')) board.say('');
        board.redraw();
    }

    /**
     * Outlines the changed legs in their present places, and draws them where the fix puts them.
     * @param {CanvasRenderingContext2D} context
     */
    #paint(context) {
        const { board } = this;
        if (!this.#shown.length || board.isFar) return;
        const { sheet } = board;
        const row = rowOf(board.lineHeight, look);
        const moves = this.#shown.flatMap(({ id, after }) => [board.leg(id) ?? []].flat().map(leg => ({ leg, after })));
        context.save();
        context.beginPath();
        context.rect(board.headWidth, sheet.axisHeight, sheet.planWidth, sheet.planHeight);
        context.clip();
        for (const place of moves.flatMap(it => board.layout.place(it.leg) ?? [])) {
            context.fillStyle = look.theme.ground;
            context.fillRect(place.x - 1, place.y - 1, place.width + 2, place.height + 2);
            context.strokeStyle = look.theme.focus;
            context.setLineDash([3, 3]);
            context.strokeRect(place.x + 0.5, place.y + 0.5, place.width - 1, place.height - 1);
            context.setLineDash([]);
        }
        for (const { leg, after } of moves) {
            if (!after?.rotation) continue;
            const registration = after.aircraft[0]?.registration;
            const y = board.y(registration ? board.lines.find(it => it.registration === registration) ?? null : board.rows.lineOf(after.rotation));
            const [departure, arrival] = [timeOf(after.departure), timeOf(after.arrival)];
            const width = (arrival - departure) / board.scale.perPixel;
            if (y !== null) drawBar(context, leg, board.x(departure), y + row.top, width, row.bar, { isPicked: true });
        }
        context.restore();
    }
}
