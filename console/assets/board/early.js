// Starts the board's initial requests while the other modules are still loading. It must not import any of them.

/** The prefix of all addresses in a scenario. It is empty in the plan. */
export const BASE = /^\/scenario:[^/]+/.exec(location.pathname)?.[0] ?? '';

/** The name of the scenario that the board shows, or an empty string for the plan. */
export const SCENARIO = decodeURIComponent(BASE.slice('/scenario:'.length));

/** The `localStorage` key of the last view. */
export const LAST = 'rotabase.board';

/**
 * Returns the URL's query parameters or, if there are none, those of the last view.
 * @returns {URLSearchParams}
 */
export function asked() {
    const query = new URLSearchParams(location.search);
    // The login key is secret and must not become part of a view.
    query.delete('key');
    if (SCENARIO) for (const name of ['as_of', 'with']) query.delete(name);
    if ([...query].length) return query;
    return new URLSearchParams(localStorage.getItem(LAST) ?? '');
}

/**
 * Returns whether filtering or sorting requires the server to aggregate the legs in view.
 * @param {unknown[]} filter @param {string|null} sorting
 */
export const needsSums = (filter, sorting) => filter.length > 0 || sorting === 'hours' || sorting === 'departure';

/**
 * Prefetched responses, by path and body.
 * @type {Map<string, Promise<Response>>}
 */
const answers = new Map();

/** @param {string} path @param {string} [body] */
function ask(path, body) {
    const answer = fetch(`${BASE}/api/${path}`, body ? { method: 'POST', headers: { 'Content-Type': 'application/json' }, body } : {});
    // The caller of `takeEarly` handles any error.
    answer.catch(() => {});
    answers.set(`${path} ${body}`, answer);
}

/**
 * Removes and returns the prefetched response to a request, if there is one.
 * @param {string} path @param {string} [body]
 */
export function takeEarly(path, body) {
    const name = `${path} ${body}`;
    const answer = answers.get(name);
    answers.delete(name);
    return answer;
}

ask('me');
const query = asked();
if (!query.has('as_of') && !needsSums(query.getAll('filter'), query.get('sort'))) ask('lines', '{}');
