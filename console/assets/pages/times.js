// Shows the times of user actions in the browser's time zone. Schedule times stay in UTC.

const MINUTE = 60_000;
const DAY = 24 * 60 * MINUTE;

const clock = new Intl.DateTimeFormat(undefined, { hour: '2-digit', minute: '2-digit', hourCycle: 'h23' });
const WEEKDAYS = ['Sun', 'Mon', 'Tue', 'Wed', 'Thu', 'Fri', 'Sat'];
const MONTHS = ['Jan', 'Feb', 'Mar', 'Apr', 'May', 'Jun', 'Jul', 'Aug', 'Sep', 'Oct', 'Nov', 'Dec'];

/**
 * Formats a time relative to now, such as `5 min ago` or `yesterday 14:30`.
 * @param {Date} at
 * @param {Date} [now]
 */
export function said(at, now = new Date()) {
    const age = now.getTime() - at.getTime();
    if (age >= 0 && age < MINUTE) return 'just now';
    if (age >= 0 && age < 60 * MINUTE) return `${Math.floor(age / MINUTE)} min ago`;
    const midnight = new Date(now.getFullYear(), now.getMonth(), now.getDate()).getTime();
    const time = clock.format(at);
    if (at.getTime() >= midnight && at.getTime() < midnight + DAY) return `today ${time}`;
    if (at.getTime() < midnight && at.getTime() >= midnight - DAY) return `yesterday ${time}`;
    const year = at.getFullYear() === now.getFullYear() ? '' : ` ${at.getFullYear()}`;
    return `${WEEKDAYS[at.getDay()]} ${at.getDate()} ${MONTHS[at.getMonth()]}${year} ${time}`;
}

/**
 * @param {ParentNode | Element} within
 */
export function tellTimes(within) {
    for (const element of within.querySelectorAll('time.done')) {
        const at = new Date(element.getAttribute('datetime') ?? '');
        if (Number.isNaN(at.getTime())) continue;
        if (!element.hasAttribute('title')) element.setAttribute('title', element.textContent ?? '');
        element.textContent = said(at);
    }
}
