// Submits changes to the database. Draws them as pending until they are saved, retries while the server does not
// respond, and handles conflicts with concurrent changes.

import { SCENARIO } from '../board/early.js';
import { ApiError, OVERLAP } from '../board/fetch.js';
import { breaches } from '../board/marks.js';
import { MINUTE, isoTime } from '../board/time.js';
import { resend } from '../pages/resend.js';
import { closureWarning } from './breaches.js';
import { hasWarnings, outcomeOf } from './effects.js';
import { withDialogs } from './lazy.js';
import { report } from './messages.js';
import { legsLeft } from './outcomes.js';
import { PreviewLayer } from './preview-layer.js';
import { subject } from './rules.js';
import { newId, place, push } from './statements.js';
import { now, violationText } from './words.js';

/** @typedef {import('../board/board.js').Board} Board */
/** @typedef {import('./hand.js').Change} Change */
/** @typedef {import('./draft.js').Placed} Placed */
/**
 * The response of `/api/change`. `outdated` is the index of a statement that matched other rows than expected, or the
 * number of statements if the effects differ from the preview. `effects` is null if an earlier request saved the change.
 * @typedef {{ results: { tag: string, rows?: (string|null)[][] }[], effects: import('./effects.js').Effects|null, change: string|null,
 *    outdated: number|null, position?: string|null, notices: import('./outcomes.js').Notice[],
 *    breaches?: import('./breaches.js').BreachChanges|null }} Answer
 */
/**
 * The current state of a moved leg, or undefined if it was deleted.
 * @typedef {{ rotation: string|null, departure: number, arrival: number }|undefined} State
 */

/** The time after which the user is notified that a response is overdue, in milliseconds. */
const ANSWERED_WITHIN = 1500;

const SQLSTATE = { conflict: '40001', unavailable: '57P03', unknown: '08007' };

/** @param {ApiError} error of a save. A server error without a SQLSTATE comes from a proxy. */
export const mayBeSaved = ({ status, sqlstate }) =>
    status === 0 || (status >= 500 && !sqlstate) || sqlstate === SQLSTATE.unavailable || sqlstate === SQLSTATE.unknown;

export class Changes {
    /** The note to save with the next change. */
    reason = '';
    /** The number of submitted changes whose outcome is not known yet. */
    inFlight = 0;
    /**
     * Called with the data that is reloaded after a change, and its log position.
     * @type {((read: import('./others.js').Read) => void)|null}
     */
    onRead = null;
    /**
     * Called when the user asks to revert the saved change with this id.
     * @type {((id: string) => void)|null}
     */
    onRevert = null;

    /**
     * @param {Board} board
     * @param {import('./draft.js').Draft} draft
     * @param {import('./journal.js').Journal} journal
     */
    constructor(board, draft, journal) {
        this.board = board;
        this.draft = draft;
        this.journal = journal;
        this.layer = new PreviewLayer(board);
        // The server finishes a save that it has received, but only this page can retry it.
        addEventListener('beforeunload', event => void (this.inFlight && event.preventDefault()));
    }

    /**
     * Runs a change without committing it and returns its effects.
     * @param {Change} change
     * @param {AbortSignal} [signal]
     * @param {boolean} [isDrawn] whether the effects include the legs for `layer`. A drag needs neither those nor
     *    the house rules.
     * @returns {Promise<Answer>}
     */
    preview({ statements, shownFrom }, signal, isDrawn = false) {
        const [from, to] = this.board.span;
        const drawn_around = isDrawn ? isoTime(shownFrom ?? Math.round((from + to) / 2)) : null;
        return this.board.remote.json('change', { statements, effects: true, preview: true, drawn_around, skips_house_rules: !isDrawn }, signal);
    }

    /**
     * Runs statements without committing them, and returns the number of legs that their calls leave unassigned.
     * @param {import('./statements.js').Statement[]} statements
     * @param {AbortSignal} signal
     */
    async legsLeftBy(statements, signal) {
        /** @type {Answer} */
        const answer = await this.board.remote.json('change', { statements, preview: true }, signal);
        return answer.outdated === null ? legsLeft(answer.notices) : Infinity;
    }

    /**
     * Submits a change. Resolves to true once it is saved.
     * @param {Change} change
     * @param {string} [key] the idempotency key that identifies a retry
     */
    async make(change, key = newId()) {
        if (!change.statements.length && !change.reverts) return false;
        this.draft.put(change.moves, 'pending');
        this.board.say(`${change.title} · saving…`);
        const marked = new Map(breaches);
        try {
            this.inFlight++;
            const answer = await this.#send(change, key).finally(() => this.inFlight--);
            if (answer) await this.#stored(change, answer, marked);
            return answer !== null;
        } catch (error) {
            if (!(error instanceof ApiError)) throw error;
            if (!change.onRefused?.(error)) this.#refused(change, key, error);
            return false;
        } finally {
            this.draft.drop(change.moves);
        }
    }

    /**
     * Reports why a change failed and offers a remedy.
     * @param {Change} change
     * @param {string} key
     * @param {ApiError} error
     */
    #refused(change, key, error) {
        const isOverlap = error.sqlstate === OVERLAP;
        const isOpen = mayBeSaved(error);
        const actions = error.status === 401 ? [{ name: 'Log in', run: () => location.reload() }] : isOverlap ? this.#pushing(change)
            : isOpen ? [{ name: 'Retry', run: () => void this.make(change, key) }] : [];
        const said = [error.message, error.detail, isOverlap && actions.length ? null : error.hint];
        const why = said.filter(Boolean).join(' · ');
        report(this.board, 'error', `${change.title} · ${isOpen ? 'outcome unknown' : 'not saved'}: ${why}`, actions, error);
    }

    /**
     * Offers to propagate the delay if the change delays a single leg into the next one.
     * @param {Change} change
     */
    #pushing({ title, moves }) {
        const [move] = moves;
        if (!move || moves.length > 1 || move.rotation !== move.leg.rotation || move.departure <= move.leg.departure) return [];
        const statements = push(move.leg, Math.round((move.departure - move.leg.departure) / MINUTE));
        const run = () => void this.make({ title: `${title}, delay propagated`, statements, moves: [] });
        return [{ name: 'Propagate the delay', run }];
    }

    /**
     * Sends a change, with retries. Returns null after reporting a conflict.
     * @param {Change} change
     * @param {string} key
     * @returns {Promise<Answer|null>}
     */
    async #send(change, key) {
        const { title, statements, previewed } = change;
        const note = [change.note, this.reason].filter(Boolean).join(': ');
        const body = { key, title, statements, previewed, effects: true, ...(note && !change.reverts ? { note } : {}),
            ...(SCENARIO && change.reverts ? { reverts: change.reverts.id } : {}) };
        for (let hasConflict = false; ; hasConflict = true) {
            const answer = await this.#post(title, body).catch(error => error.sqlstate === SQLSTATE.conflict ? null : Promise.reject(error));
            if (answer?.outdated === null) return answer;

            const isDifferent = answer?.outdated === statements.length;
            // The refusal is definite even if this read fails.
            const states = await this.#states(change.moves).catch(() => null);
            const isUnmoved = states !== null && isAsSeen(change.moves, states);
            if (!hasConflict && !isDifferent && isUnmoved) continue;

            await this.board.refresh();
            this.draft.drop(change.moves);
            report(this.board, 'error', `${title} · not saved: another change has affected these legs.`);
            if (change.onOutdated || !states?.length || isUnmoved) change.onOutdated?.();
            else withDialogs(this.board, dialogs => dialogs.showConflict(this.board, this, change, states));
            return null;
        }
    }

    /**
     * Sends a request until the server reports its outcome.
     * @param {string} title
     * @param {object} body
     * @returns {Promise<Answer>}
     */
    #post(title, body) {
        const warn = (/** @type {string} */ cause) => report(this.board, 'warning', `${title} · not confirmed yet: ${cause}`);
        const attempt = async () => {
            const waiting = setTimeout(() => warn('waiting for the server…'), ANSWERED_WITHIN);
            const response = await this.board.remote.ask('change', body).finally(() => clearTimeout(waiting));
            const answer = await response.json().catch(() => Promise.reject(new ApiError(0, {})));
            return { ...answer, position: response.headers.get('Rotabase-Position') };
        };

        let wasUnknown = false;
        return resend(attempt, error => {
            if (!(error instanceof ApiError)) return false;
            if (mayBeSaved(error)) {
                wasUnknown = true;
                warn(error.message);
                return true;
            }
            // Without a login or a session, as after a restart, the server cannot look up the earlier attempt.
            if (wasUnknown && [401, 503].includes(error.status)) error.sqlstate = SQLSTATE.unknown;
            return false;
        });
    }

    /**
     * Queries the current state of the moved legs, in the order of `moves`.
     * @param {readonly Placed[]} moves
     * @returns {Promise<State[]>}
     */
    async #states(moves) {
        const sql = `SELECT id, rotation_id, extract(epoch FROM departure_time)::float8, extract(epoch FROM arrival_time)::float8
            FROM legs WHERE id = ANY ($1::uuid[])`;
        const rows = moves.length ? await this.board.remote.rows(sql, [moves.map(it => it.leg.id)]) : [];
        const states = new Map(rows.map(([id, rotation, departure, arrival]) => [id, {
            rotation: rotation ?? null, departure: Math.round(Number(departure) * 1e6), arrival: Math.round(Number(arrival) * 1e6),
        }]));
        return moves.map(it => states.get(it.leg.id));
    }

    /**
     * @param {Change} change
     * @param {Answer} answer
     * @param {typeof breaches} marked the breaches of house rules before the change
     */
    async #stored(change, answer, marked) {
        const { title, moves, expected } = change;
        const { effects } = answer;
        if (answer.change) this.journal.record(answer.change, change);
        if (!change.reverts) this.reason = '';
        this.draft.put(moves, 'stored');
        // The moved leg was up to date, but a neighbour may have changed since the preview.
        const surprise = expected && effects?.violations.find(it => !expected.includes(subject(it)));
        const result = change.reverts ? (change.reverts.undone ? 'redone' : 'undone') : `saved ${now()}`;
        const ownFacts = effects && change.facts?.(effects, answer);
        const parts = [title, result, ...effects ? outcomeOf({ ...effects, facts: ownFacts ?? effects.facts }) : []];
        if (surprise) parts.push(`not shown in the preview: ${violationText(surprise)}`);
        const warnings = answer.notices.filter(it => it.needs_review).map(it => it.message);
        const isWarning = warnings.length > 0 || ownFacts?.some(it => it.is_loss) || (effects !== null && (hasWarnings(effects.counts) || effects.legs.some(it => it.before && it.loss === 'unassigned')));
        const text = [...parts, ...warnings].join(' · ');
        const offers = [
            ...answer.change ? [{ name: result === 'undone' ? 'Redo' : 'Undo', run: () => this.onRevert?.(answer.change ?? '') }] : [],
            ...(change.actions ?? []).map(({ name, run }) => ({ name, run: () => run(answer) })),
            ...change.statements.length && this.board.me?.superuser ? [{ name: 'SQL', run: () => withDialogs(this.board, dialogs => dialogs.showStatements(this.board, change)) }] : [],
        ];
        report(this.board, isWarning ? 'warning' : 'success', text, offers, change);

        // Only a form's preview has run the house rules.
        const unchecked = change.previewed ? [] : [...moves.map(it => it.leg), ...effects?.legs ?? []].map(it => it.id);
        void closureWarning(this.board, unchecked, marked).then(warning => {
            if (warning && this.board.subject === change) report(this.board, 'warning', `${text} · ${warning}`, offers);
        });
        change.onCommitted?.(answer);
        await this.#reload(answer);
        change.onSaved?.(answer);
    }

    /**
     * Reloads the data that a saved change affects.
     * @param {Answer} answer
     */
    async #reload({ effects, position }) {
        const read = effects?.reload ? { rotations: effects.reload, kinds: ['open'] } : undefined;
        // Prevent the live notification of this change from reloading the same data.
        if (read && position) this.onRead?.({ ...read, position });
        await this.board.refresh(read);
        this.board.dispatchEvent(new Event('saved'));
    }

    /**
     * Resubmits a change against the current state of its legs, overriding a conflict.
     * @param {Change} change
     */
    async insist(change) {
        const moves = change.moves.flatMap(move => {
            const leg = this.board.leg(move.leg.id);
            return leg ? [{ ...move, leg }] : [];
        });
        const { title, prelude = [], actions = [] } = change;
        return this.make({ title, prelude, actions, moves, statements: [...prelude, ...place(moves)] });
    }
}

/**
 * @param {readonly Placed[]} moves
 * @param {readonly State[]} states
 */
const isAsSeen = (moves, states) => moves.length > 0 && moves.every(({ leg }, at) => {
    const is = states[at];
    return is?.rotation === leg.rotation && is.departure === leg.departure && is.arrival === leg.arrival;
});
