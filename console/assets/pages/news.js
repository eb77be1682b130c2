// Counts other users' changes since the last visit to the Changes page. Only the browser stores the time of that visit.

const SEEN = 'rotabase.changes.seen';
const BEFORE = 'rotabase.changes.before';

/** Reopening the page within this many milliseconds continues the same visit. */
const VISIT_LASTS = 15 * 60_000;

/** Returns when the Changes page was last seen before the current visit. */
const lastVisit = () => localStorage.getItem(BEFORE) ?? localStorage.getItem(SEEN);

/** Records a visit to the Changes page and returns the time of the previous one. */
export function visit() {
    const now = new Date();
    const seen = localStorage.getItem(SEEN);
    const goesOn = seen && now.getTime() - new Date(seen).getTime() <= VISIT_LASTS;
    if (!goesOn || !localStorage.getItem(BEFORE)) {
        localStorage.setItem(BEFORE, seen ?? now.toISOString());
    }
    localStorage.setItem(SEEN, now.toISOString());
    return lastVisit();
}

/** Shows the number of unseen changes in the navigation bar. */
export async function tellNews() {
    const count = document.querySelector('.count.news');
    const seen = localStorage.getItem(SEEN);
    // The Changes page highlights them itself.
    if (!(count instanceof HTMLElement) || document.getElementById('news')) return;
    if (!seen) {
        // On first use, start counting from now.
        localStorage.setItem(SEEN, new Date().toISOString());
        return;
    }
    const answer = await fetch(`/changes/news?since=${encodeURIComponent(seen)}`);
    const number = answer.ok ? Number(await answer.text()) : 0;
    count.textContent = String(number);
    count.hidden = number === 0;
}
