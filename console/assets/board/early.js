// Asks for what every board begins with while the browser still reads the other modules, so it imports none of them.

/** Where the last view is kept in this browser. */
export const LAST = 'rotabase.board';

/**
 * What the address asks for or, if it asks for nothing, the last view.
 * @returns {URLSearchParams}
 */
export function asked() {
    const query = new URLSearchParams(location.search);
    // The key that logs in is nobody else's business.
    query.delete('key');
    if ([...query].length) return query;
    return new URLSearchParams(localStorage.getItem(LAST) ?? '');
}

/**
 * Whether lines go by their legs in view, which the server then has to sum up.
 * @param {unknown[]} filter @param {string|null} sorting
 */
export const needsSums = (filter, sorting) => filter.length > 0 || sorting === 'hours' || sorting === 'departure';

/** By path and body.
 * @type {Map<string, Promise<Response>>} */
const answers = new Map();

/** @param {string} path @param {string} [body] */
function ask(path, body) {
    const answer = fetch(`/api/${path}`, body ? { method: 'POST', headers: { 'Content-Type': 'application/json' }, body } : {});
    // What went wrong is for whoever takes the answer.
    answer.catch(() => {});
    answers.set(`${path} ${body}`, answer);
}

/**
 * The answer to a question that has been asked early; only the first who wants it gets it.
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
