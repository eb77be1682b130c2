// Tests that the board marks and describes a rule about turns that no script names.

import { drawLegs } from '../board/draw.js';
import { KINDS, WORST_FIRST } from '../board/marks.js';
import { SvgContext } from '../board/svg.js';
import { LIGHT, look } from '../board/theme.js';
import { HOUR } from '../board/time.js';
import { problemsOf } from '../board/words.js';
import { violationText } from '../plan/words.js';
import { same } from './server.js';

const KIND = { kind: 'slow_turn', title: 'Slow turn', name: 'slow turn', sign: '!', colour: 'orange', is_turn: true };
const SHADE = '#123456';

const legs = [1, 9].map(hour => ({
    id: String(hour),
    number: hour,
    rotation: 'a',
    departure: hour * HOUR,
    arrival: (hour + 1) * HOUR,
    carrier: 'RB',
    suffix: '',
    service: 'J',
    type: '',
    day: 0,
    from: 'FRA',
    to: 'FRA',
}));
const violation = { kind: KIND.kind, leg: '1', other: '9', detail: 'waits too long' };
const after = leg => (leg.id === violation.leg ? [violation] : []);

function turnIsMarked() {
    const svg = new SvgContext(1000, 64);
    const style = { ...look, theme: { ...LIGHT, marks: { [KIND.kind]: SHADE } }, em: 1, hour: 60 };
    const part = { left: 0, width: 1000, perPixel: HOUR / 60 };
    drawLegs(svg.context, part, { legs, after, hidden: new Set() }, 0, 64, style);

    const texts = [...svg.element.querySelectorAll('text')].map(it => it.textContent);
    same([texts.includes('!'), texts.includes('waits')], [true, false], 'the sign, without a label');
    same(svg.element.querySelectorAll(`rect[fill="${SHADE}"]`).length, 3, 'the band, its edge and the badge');
}

function turnIsDescribed() {
    const board = { lineOf: () => undefined, store: { before: () => [], after } };
    same(problemsOf(board, legs[0]), [{ colour: 'orange', sign: '!', text: 'Slow turn: waits too long' }]);

    const pattern = { leg: ['RB1', 'MUC', 'FRA'], other: ['RB9', 'FRA', 'MUC'], ground: ['', ''] };
    same(violationText({ kind: KIND.kind, days: ['2026-11-02'], pattern }), '! RB1 on Mon 2 Nov: slow turn at FRA');
}

export function run() {
    KINDS[KIND.kind] = KIND;
    WORST_FIRST.push(KIND);
    try {
        turnIsMarked();
        turnIsDescribed();
    } finally {
        delete KINDS[KIND.kind];
        WORST_FIRST.pop();
    }
}
