// Sends a write until its outcome is known. All attempts have the same key, so the server stores it once.

/** The pause between two attempts, and the time after the first failure at which they end, in milliseconds. */
const RETRY_INTERVAL = 700;
const RETRY_TIMEOUT = 30_000;

/** The name of the form field or query parameter with the key. */
export const KEY_FIELD = 'submission';

export const UNKNOWN = 'It is unknown whether the change was saved. Submit it again: it is stored only once.';

export const newKey = () => crypto.getRandomValues(new Uint32Array(4)).join('-');

/**
 * Calls `attempt` until it succeeds. Throws its last error if that is definite, or if the time is up.
 * @template T
 * @param {() => Promise<T>} attempt
 * @param {(error: unknown) => boolean} isUnknown whether the write may have been stored despite the error
 * @returns {Promise<T>}
 */
export async function resend(attempt, isUnknown) {
    let deadline = Infinity;
    for (;;) {
        try {
            return await attempt();
        } catch (error) {
            deadline = Math.min(deadline, Date.now() + RETRY_TIMEOUT);
            if (!isUnknown(error) || Date.now() >= deadline) throw error;
        }
        await new Promise(done => setTimeout(done, RETRY_INTERVAL));
    }
}

/** A request has got no response from the database, or one that leaves its outcome open. */
export class UnknownOutcome extends Error {}

/**
 * Posts a form or a file once, and returns the response with its page. A redirect has the status 204.
 * @param {string} address
 * @param {BodyInit} body
 * @param {AbortSignal | null} [signal]
 */
export async function post(address, body, signal = null) {
    const fail = () => Promise.reject(new UnknownOutcome(UNKNOWN));
    const headers = { accept: 'text/html', 'Rotabase-Manual-Redirect': 'true' };
    const response = await fetch(address, { method: 'POST', headers, body, signal }).catch(fail);
    const page = new DOMParser().parseFromString(await response.text().catch(fail), 'text/html');

    // A proxy's error page lacks the console's header, and so does the page for a commit that is in doubt.
    if (response.status >= 500 && !page.querySelector('header.head, [data-part]')) return fail();
    if (response.status === 401 && !page.querySelector('main'))
        throw new Error('Your login has ended. Log in again in another tab, and then submit this form again.');
    return { response, page };
}

/**
 * Returns the fields of a form as the body of a request.
 * @param {HTMLFormElement} form
 * @param {HTMLElement | null} submitter
 */
export function fieldsOf(form, submitter) {
    const fields = new URLSearchParams();
    for (const [name, value] of new FormData(form)) fields.append(name, String(value));
    if (submitter instanceof HTMLButtonElement && submitter.name && !fields.has(submitter.name))
        fields.set(submitter.name, submitter.value);
    return fields;
}
