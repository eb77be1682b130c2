// Changes by others since this browser was last on the page Changes. The browser alone keeps when that was.

const SEEN = 'rotabase.changes.seen';
const BEFORE = 'rotabase.changes.before';

/** A visit goes on while the page is opened again within this time, in milliseconds. */
const VISIT_LASTS = 15 * 60_000;

/** The instant that the page Changes was last seen at, before the visit that goes on. */
const lastVisit = () => localStorage.getItem(BEFORE) ?? localStorage.getItem(SEEN);

/** Notes that the page Changes is seen, and gives when it was before. */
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

/** Shows beside the page's name how many there are. */
export async function tellNews() {
    const count = document.querySelector('.count.news');
    const seen = localStorage.getItem(SEEN);
    // The page Changes itself shows which they are.
    if (!(count instanceof HTMLElement) || document.getElementById('news')) return;
    if (!seen) {
        // Whoever is new here has missed nothing.
        localStorage.setItem(SEEN, new Date().toISOString());
        return;
    }
    const answer = await fetch(`/changes/news?since=${encodeURIComponent(seen)}`);
    const number = answer.ok ? Number(await answer.text()) : 0;
    count.textContent = String(number);
    count.hidden = number === 0;
}
