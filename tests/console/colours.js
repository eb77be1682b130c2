// The board's colours: text can be read on its bar, edges and marks are seen on the ground, and none is taken for another,
// whatever colours an eye can tell apart.

import { WORST_FIRST } from '../board/marks.js';
import { DARK, LIGHT, systemTheme } from '../board/theme.js';
import { same } from './server.js';

/** The least contrast of text to its bar, and of edges and marks to the ground, as WCAG 2 computes it. */
const TEXT_MIN = 7;
const EDGE_MIN = 4;

/** The least distance of two colours, by CIEDE2000. */
const DISTANCE_MIN = 10;

/** What eyes see of red, green and blue light that lack one kind of cones (Machado, Oliveira and Fernandes, 2009). */
const EYES = {
    all: [[1, 0, 0], [0, 1, 0], [0, 0, 1]],
    'no red': [[0.152286, 1.052583, -0.204868], [0.114503, 0.786281, 0.099216], [-0.003882, -0.048116, 1.051998]],
    'no green': [[0.367322, 0.860646, -0.227968], [0.280085, 0.672501, 0.047413], [-0.01182, 0.04294, 0.968881]],
    'no blue': [[1.255528, -0.076749, -0.178779], [-0.078411, 0.930809, 0.147602], [0.004733, 0.691367, 0.3039]],
};

/** sRGB's own way to light and its white. */
const TO_XYZ = [[0.4124564, 0.3575761, 0.1804375], [0.2126729, 0.7151522, 0.072175], [0.0193339, 0.119192, 0.9503041]];
const WHITE = [0.95047, 1, 1.08883];

const times = (matrix, vector) => matrix.map(row => row.reduce((sum, it, at) => sum + it * vector[at], 0));

/** `#C5DDF7` as red, green and blue light. */
function light(colour) {
    if (!/^#[0-9A-F]{6}$/i.test(colour)) throw new Error(`${colour} is no colour of the form #C5DDF7`);
    return [1, 3, 5].map(at => parseInt(colour.slice(at, at + 2), 16) / 255)
        .map(it => (it <= 0.04045 ? it / 12.92 : ((it + 0.055) / 1.055) ** 2.4));
}

export function contrast(one, other) {
    const [less, more] = [one, other].map(it => times(TO_XYZ, light(it))[1] + 0.05).sort((a, b) => a - b);
    return more / less;
}

/** Lightness and two opponent colours, as some eyes see them. */
function seen(colour, eyes) {
    const visible = times(eyes, light(colour)).map(it => Math.min(1, Math.max(0, it)));
    const [x, y, z] = times(TO_XYZ, visible).map((it, at) => it / WHITE[at])
        .map(it => (it > 216 / 24389 ? Math.cbrt(it) : (24389 / 27 * it + 16) / 116));
    return [116 * y - 16, 500 * (x - y), 200 * (y - z)];
}

const degrees = Math.PI / 180;

/** The distance of two colours by CIEDE2000 (Sharma, Wu and Dalal, 2005). */
function distance([l1, a1, b1], [l2, a2, b2]) {
    const chroma = (Math.hypot(a1, b1) + Math.hypot(a2, b2)) / 2;
    const g = 1.5 - Math.sqrt(chroma ** 7 / (chroma ** 7 + 25 ** 7)) / 2;
    const [c1, c2] = [Math.hypot(a1 * g, b1), Math.hypot(a2 * g, b2)];
    const hue = (a, b) => (a || b ? (Math.atan2(b, a * g) / degrees + 360) % 360 : 0);
    const [h1, h2] = [hue(a1, b1), hue(a2, b2)];
    const isGrey = c1 * c2 === 0;
    let turn = isGrey ? 0 : h2 - h1;
    if (turn > 180) turn -= 360;
    if (turn < -180) turn += 360;
    const sum = h1 + h2;
    const h = isGrey ? sum : Math.abs(h1 - h2) <= 180 ? sum / 2 : (sum + (sum < 360 ? 360 : -360)) / 2;
    const [l, c] = [(l1 + l2) / 2, (c1 + c2) / 2];
    const cos = (factor, from) => Math.cos((factor * h - from) * degrees);
    const t = 1 - 0.17 * cos(1, 30) + 0.24 * cos(2, 0) + 0.32 * cos(3, -6) - 0.2 * cos(4, 63);
    const lightness = (l2 - l1) / (1 + 0.015 * (l - 50) ** 2 / Math.sqrt(20 + (l - 50) ** 2));
    const strength = (c2 - c1) / (1 + 0.045 * c);
    const tone = 2 * Math.sqrt(c1 * c2) * Math.sin(turn / 2 * degrees) / (1 + 0.015 * c * t);
    const blue = Math.sin(60 * Math.exp(-(((h - 275) / 25) ** 2)) * degrees);
    const bend = -2 * Math.sqrt(c ** 7 / (c ** 7 + 25 ** 7)) * blue;
    return Math.sqrt(lightness ** 2 + strength ** 2 + tone ** 2 + bend * strength * tone);
}

const BARS = ['passenger', 'cargo', 'positioning', 'other'];

/** The shades of a theme's marks by the name of their colour. */
const marksOf = theme => Object.fromEntries(WORST_FIRST.map(it => [it.colour, theme.marks[it.kind]]));

/** What is wrong with a theme, and its least values. */
function check(name, theme) {
    const wrong = [];
    const least = { text: Infinity, edge: Infinity, distance: Infinity };
    const atLeast = (what, of, value, minimum) => {
        least[of] = Math.min(least[of], value);
        if (value < minimum) wrong.push(`${name}: ${what} is ${value.toFixed(1)}`);
    };
    for (const bar of [...BARS, 'maintenance']) {
        atLeast(`text on ${bar}`, 'text', contrast(theme.text, theme[bar].fill), TEXT_MIN);
        atLeast(`the edge of ${bar}`, 'edge', contrast(theme[bar].edge, theme.ground), EDGE_MIN);
    }
    atLeast('text on what is picked', 'text', contrast(theme.picked.text, theme.picked.fill), TEXT_MIN);
    atLeast('text on the ground', 'text', contrast(theme.text, theme.ground), TEXT_MIN);
    // Kinds that share a colour differ in form.
    const marks = marksOf(theme);
    for (const [kind, colour] of Object.entries({ ...marks, now: theme.now, focus: theme.focus, quiet: theme.quiet })) {
        atLeast(`the mark ${kind}`, 'edge', contrast(colour, theme.ground), EDGE_MIN);
    }
    const groups = {
        fill: { ...Object.fromEntries(BARS.map(bar => [bar, theme[bar].fill])), picked: theme.picked.fill },
        edge: Object.fromEntries(BARS.map(bar => [bar, theme[bar].edge])),
        mark: marks,
    };
    for (const [group, colours] of Object.entries(groups)) {
        const all = Object.entries(colours);
        for (const [eyes, matrix] of Object.entries(EYES)) {
            all.forEach(([one, first], at) => all.slice(at + 1).forEach(([other, second]) => atLeast(
                `the distance of ${one} and ${other} (${group}, ${eyes})`, 'distance',
                distance(seen(first, matrix), seen(second, matrix)), DISTANCE_MIN,
            )));
        }
    }
    return { wrong, least };
}

/** Cards and tables beside the board have its colours from the style sheet. */
function pagesHaveTheSame() {
    const style = getComputedStyle(document.documentElement);
    const theme = systemTheme();
    const bars = { passenger: 'passenger', cargo: 'cargo', positioning: 'positioning', other: 'charter' };
    const wanted = Object.entries(bars).flatMap(([bar, name]) => [[name, theme[bar].fill], [`${name}-edge`, theme[bar].edge]]);
    wanted.push(...Object.entries(marksOf(theme)));
    same(Object.keys(marksOf(theme)), ['red', 'orange', 'purple'], 'the colours of marks');
    for (const [name, colour] of [...wanted, ['ground', theme.ground], ['text', theme.text]]) {
        same(style.getPropertyValue(`--${name}`).trim(), colour, name);
    }
}

export async function run() {
    // A pair from the paper, so that the formula itself is right.
    const known = distance([50, 2.6772, -79.7751], [50, 0, -82.7485]);
    if (Math.abs(known - 2.0425) > 1e-4) throw new Error(`CIEDE2000 is ${known}`);
    pagesHaveTheSame();
    const themes = [check('light', LIGHT), check('dark', DARK)];
    const wrong = themes.flatMap(it => it.wrong);
    if (wrong.length) throw new Error(wrong.join('; '));
    return themes.map(({ least }) => Object.fromEntries(Object.entries(least).map(([name, value]) => [name, Number(value.toFixed(1))])));
}
