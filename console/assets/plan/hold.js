// Controls a move by pointer or keyboard. Draws the legs at their target, validates them in the browser immediately and
// in the database after a pause, then saves or cancels the move.

import { flightOf } from '../board/bar.js';
import { isMismatch } from '../board/marks.js';
import { make } from '../board/page.js';
import { ApiError } from '../board/fetch.js';
import { dayName } from '../board/time.js';
import { moved } from './draft.js';
import { isRead, readDistant } from './fits.js';
import { Hand, wholeFlights } from './hand.js';
import { dateActions, overMidnight } from './dates.js';
import { mismatchOf, sumOf } from './effects.js';
import { subject } from './rules.js';
import { describe, timesOf, violationText } from './words.js';

/** @typedef {import('../board/board.js').Board} Board */
/** @typedef {import('../board/board.js').Line} Line */
/** @typedef {import('./rules.js').Leg} Leg */
/** @typedef {import('./effects.js').Effects} Effects */

/** The idle time before a database preview, in milliseconds. */
const RESTS_AFTER = 120;

/** The maximum number of violations that the label lists. */
const NAMED_MAX = 4;

export class Hold {
    /** @type {Hand|null} */
    hand = null;
    /**
     * The violations shown to the user in the preview.
     * @type {string[]}
     */
    #expected = [];
    #rest = 0;
    #asking = new AbortController();

    /**
     * @param {Board} board
     * @param {import('./draft.js').Draft} draft
     * @param {import('./paint.js').Painter} painter
     * @param {import('./changes.js').Changes} changes
     */
    constructor(board, draft, painter, changes) {
        this.board = board;
        this.draft = draft;
        this.painter = painter;
        this.changes = changes;
        this.label = make('div', { class: 'in-hand', hidden: '' });
        board.surface.append(this.label);
        for (const name of ['legs', 'lines', 'view']) board.addEventListener(name, () => this.#seen(name));
    }

    /**
     * Starts moving legs.
     * @param {readonly Leg[]} legs
     * @param {Leg} held
     * @param {boolean} isWhole whether legs of one flight stay together
     */
    take(legs, held, isWhole) {
        const free = (isWhole ? wholeFlights(this.board, legs) : legs).filter(leg => !this.draft.stateOf(leg.id));
        if (!free.length) {
            const isStored = this.draft.stateOf(held.id) === 'stored';
            this.board.say(`${flightOf(held)} is ${isStored ? 'reloading: try again' : 'not saved yet'}.`);
            return null;
        }
        this.hand = new Hand(this.board, free, held);
        this.#show();
        return this.hand;
    }

    /**
     * Sets the time shift and the target line.
     * @param {number} shift
     * @param {Line|null} line
     */
    aim(shift, line) {
        const { hand } = this;
        if (!hand || (hand.shift === shift && hand.line === line)) return;
        hand.aim(shift, line);
        this.#show();
    }

    /** Cancels the move. */
    release() {
        if (!this.hand) return;
        if (this.board.subject === this.hand) this.board.say('');
        this.draft.drop(this.hand.moves);
        this.#end();
    }

    /** Saves the legs at their target position. */
    store() {
        const { hand } = this;
        if (!hand) return;
        if (!hand.isMoved) return this.release();
        const { change } = hand;
        const actions = dateActions(this.board, this.changes, change.moves);
        const expected = this.#expected;
        this.#end();
        return this.changes.make({ ...change, actions, expected });
    }

    #end() {
        this.hand = null;
        this.#stopAsking();
        this.painter.signs = new Map();
        this.label.hidden = true;
        this.board.redraw();
    }

    #stopAsking() {
        clearTimeout(this.#rest);
        this.#asking.abort();
    }

    /**
     * Updates the move after the board's data or view has changed.
     * @param {string} what
     */
    #seen(what) {
        const { hand } = this;
        if (!hand) return;
        if (what === 'lines') hand.renew();
        if (what !== 'view') this.#show();
        else {
            this.#sign(hand);
            this.#place(hand);
        }
    }

    /** Draws and validates the move synchronously, then schedules the database preview. */
    #show() {
        const { hand } = this;
        if (!hand) return;
        this.#stopAsking();
        this.draft.put(hand.moves, 'held');
        this.#sign(hand);
        this.#say(hand, this.#browserSays(hand), hand.isMoved ? mismatchesOf(hand).map(warning) : [], false);
        if (hand.isMoved) this.#rest = setTimeout(() => this.#ask(hand), RESTS_AFTER);
    }

    /**
     * Computes how well the legs would fit on each visible line.
     * @param {Hand} hand
     */
    #sign(hand) {
        /** @type {Map<Line, import('./hand.js').Sign>} */
        const signs = new Map();
        const lines = this.board.lines.filter(line => this.board.y(line) !== null && isRead(this.board, line, hand));
        // After a failure, the affected lines get no sign.
        readDistant(this.board, hand, lines).then(isNew => isNew && this.hand === hand && this.#show(), () => null);
        for (const line of lines) {
            const sign = hand.signOn(line);
            if (sign) signs.set(line, sign);
        }
        this.painter.signs = signs;
    }

    /**
     * @param {Hand} hand
     * @returns {string[]}
     */
    #browserSays(hand) {
        const said = [];
        let ended = 0;
        this.#expected = [];
        for (const evaluation of hand.evaluate().values()) {
            const legs = new Map(evaluation.legs.map(leg => [leg.id, leg]));
            if (evaluation.conflict) said.push(`✕ ${evaluation.conflict.map(leg => flightOf(leg)).join(' and ')} overlap`);
            // Negative ground time is already reported as an overlap.
            const others = evaluation.appeared.filter(it => !evaluation.conflict || (it.stood ?? 0) >= 0);
            said.push(...others.map(it => describe(it, legs)));
            ended += evaluation.ended.length;
            this.#expected.push(...evaluation.appeared.map(subject));
        }
        return hand.isMoved ? summed(said, said.length, ended) : [];
    }

    /**
     * Previews the move in the database, which is authoritative because the browser has only part of the data.
     * @param {Hand} hand
     */
    async #ask(hand) {
        this.#asking = new AbortController();
        const { signal } = this.#asking;
        try {
            const answer = await this.changes.preview(hand.change, signal);
            if (signal.aborted || this.hand !== hand) return;
            const effects = answer.outdated === null ? answer.effects : null;
            const said = effects ? this.#databaseSays(hand, effects) : ['Another user has changed this leg since it was loaded.'];
            const warnings = effects?.mismatches.map(warning) ?? [];
            this.#say(hand, said, warnings, false);
            this.board.say([hand.title, ...said, ...warnings].join(' · '), [], hand);
        } catch (error) {
            if (signal.aborted || !(error instanceof ApiError)) return;
            this.#say(hand, [error.message, error.detail, error.hint].flatMap(it => it ?? []), [], true);
            this.board.say(`${hand.title} · ${error.message}`, [], hand);
        }
    }

    /**
     * @param {Hand} hand
     * @param {Effects} effects
     */
    #databaseSays(hand, { counts, violations }) {
        this.#expected = violations.map(subject);
        const known = new Map([...hand.evaluate().values()].flatMap(evaluation => {
            const legs = new Map(evaluation.legs.map(leg => [leg.id, leg]));
            return evaluation.findings.map(it => /** @type {const} */ ([subject(it), describe(it, legs)]));
        }));
        const said = violations.map(it => known.get(subject(it)) ?? violationText(it));
        return summed(said, sumOf(counts.violations.new), sumOf(counts.violations.resolved));
    }

    /**
     * @param {Hand} hand
     * @param {readonly string[]} said
     * @param {readonly string[]} warnings the type mismatches
     * @param {boolean} isRefusal
     */
    #say(hand, said, warnings, isRefusal) {
        const own = hand.moves.find(it => it.leg.id === hand.held.id) ?? hand.moves[0];
        if (!own) return;
        const [late] = overMidnight(hand.moves);
        const stays = late ? [`day of origin remains ${dayName(late.leg.day)}`] : [];
        this.label.classList.toggle('refused', isRefusal);
        this.label.replaceChildren(
            make('b', {}, hand.isMoved ? hand.title : 'unchanged'),
            make('span', {}, timesOf(moved(own))),
            ...[...stays, ...said].map(text => make('span', {}, text)),
            ...warnings.map(text => make('span', { class: 'mismatch' }, text)),
        );
        this.label.hidden = false;
        this.#place(hand);
    }

    /**
     * Positions the label so that it covers neither the leg nor the lines in the direction of the move.
     * @param {Hand} hand
     */
    #place(hand) {
        const own = hand.moves.find(it => it.leg.id === hand.held.id) ?? hand.moves[0];
        if (!own) return;
        const { board, label } = this;
        const { clientWidth, clientHeight } = board.surface;
        const top = own.line ? board.y(own.line) ?? 0 : clientHeight - board.sheet.poolHeight;
        const below = top + board.lineHeight + 6;
        const from = hand.from.get(hand.held.id);
        const isDown = own.line !== from && top > (from ? board.y(from) ?? -Infinity : Infinity);
        const hasRoom = { above: top - label.offsetHeight - 6 > board.sheet.axisHeight, below: below + label.offsetHeight < clientHeight };
        const isAbove = hasRoom.above && (isDown || !hasRoom.below);
        const x = Math.max(board.headWidth, Math.min(board.x(own.departure), clientWidth - label.offsetWidth - 8));
        const y = isAbove ? top - label.offsetHeight - 6 : below;
        label.style.transform = `translate(${Math.round(x)}px, ${Math.round(y)}px)`;
    }
}

/** @param {import('./effects.js').Mismatch} mismatch */
const warning = mismatch => `⚠ ${mismatchOf(mismatch)}`;

/**
 * Returns the type mismatches of the legs that move to another aircraft.
 * @param {Hand} hand
 */
function mismatchesOf(hand) {
    /** @type {Map<string, import('./effects.js').Mismatch>} */
    const groups = new Map();
    for (const { leg, line } of hand.moves) {
        if (!line || line === hand.from.get(leg.id) || !isMismatch(leg, line.type)) continue;
        const key = `${leg.type} ${line.id}`;
        const legs = (groups.get(key)?.legs ?? 0) + 1;
        groups.set(key, { planned_type: leg.type, registration: line.registration ?? '', aircraft_type: line.type ?? '', legs });
    }
    return [...groups.values()];
}

/**
 * Lists the first new violations and counts the resolved ones.
 * @param {readonly string[]} descriptions
 * @param {number} added
 * @param {number} resolved
 */
function summed(descriptions, added, resolved) {
    const said = descriptions.slice(0, NAMED_MAX);
    if (added > NAMED_MAX) said.push(`and ${added - NAMED_MAX} more`);
    if (resolved) said.push(`✓ resolves ${resolved === 1 ? 'a violation' : `${resolved} violations`}`);
    return said.length ? said : ['✓ no new violation'];
}
