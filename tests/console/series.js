// The days of a series, and its times across clock changes.

import { DAY, MINUTE, Zone } from '../board/time.js';
import { laterPeriod, missingDays, periodOf, startingOn } from '../plan/dialogs/calendar.js';
import { shifted } from '../plan/dialogs/timing.js';
import { same } from './server.js';

/** Returns days counted from a Monday. */
const days = (...offsets) => offsets.map(it => 20_759 + it);

function gapsAreNotNewDays() {
    // Mondays, without the second one and with a break of two weeks.
    const own = days(0, 14, 35);
    const before = periodOf(own, own[1]);
    same(before, { firstDay: own[0], lastDay: own[2], weekdays: [1], rate: 1 }, 'period');
    const missing = change => missingDays(before, { ...before, ...change }, own, new Set(own));
    same(missing({}), { gaps: days(7, 21, 28), added: [] }, 'unchanged');
    same(missing({ lastDay: own[2] + 7 }).added, days(42), 'longer');
    same(missing({ weekdays: [2] }), { gaps: days(22, 29), added: days(1, 8, 15) }, 'another weekday');
    same(laterPeriod(before, -1).weekdays, [7], 'a day earlier');

    const fortnightly = days(0, 14, 28);
    const period = periodOf(fortnightly, fortnightly[0]);
    same(
        missingDays(period, { ...period, rate: 1 }, fortnightly, new Set(fortnightly)),
        { gaps: [], added: days(7, 21) },
        'weekly',
    );
    same(startingOn(period, period.firstDay + 3).firstDay, fortnightly[1], 'a later start keeps the weeks');
}

function shiftsFollowTheClock() {
    for (const [from, shift, to] of [
        ['2026-10-25T00:30Z', 5 * MINUTE, '2026-10-25T00:35Z'],
        ['2026-10-25T01:30Z', 5 * MINUTE, '2026-10-25T01:35Z'],
        ['2026-03-29T00:58Z', 5 * MINUTE, '2026-03-29T01:03Z'],
        ['2026-10-24T14:30Z', DAY, '2026-10-25T15:30Z'],
    ])
        same(shifted(Date.parse(from) * 1000, shift, new Zone('Europe/Berlin')), Date.parse(to) * 1000, from);
}

export function run() {
    gapsAreNotNewDays();
    shiftsFollowTheClock();
}
