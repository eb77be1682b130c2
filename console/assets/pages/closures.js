// Asks before the form for closures deletes one, or saves an airport code alone, which bans the whole fleet.

import { BASE } from './parts.js';

/** Counts the legs that the house rule `closures` reports for a ban of the whole fleet. */
const LEGS = `SELECT count(*) FROM legs
    WHERE $1::text IN (departure_airport, arrival_airport) AND (rotation_id IN (SELECT rotation_id FROM airplane_rotations)
        OR operating_carrier IS NULL AND service_type NOT IN ('U', 'V') AND coalesce(aircraft_type, '') NOT IN ('BUS', 'TRN', 'RFS'))`;

const question = Object.assign(document.createElement('p'), { className: 'notice', role: 'alert' });
const confirmation = Object.assign(document.createElement('button'), {
    type: 'submit',
    className: 'danger',
    name: 'do',
});
confirmation.setAttribute('form', 'closure');

/**
 * Shows a question above the form, with a button that submits it.
 * @param {HTMLFormElement} form @param {string} text @param {string} label @param {'save'|'delete'} action
 */
function ask(form, text, label, action) {
    Object.assign(confirmation, { textContent: label, value: action, formNoValidate: action === 'delete' });
    question.replaceChildren(`${text} `, confirmation);
    form.closest('.frame')?.before(question);
    question.scrollIntoView({ block: 'nearest' });
}

/** @param {HTMLFormElement} form @param {string} airport */
async function askAboutBan(form, airport) {
    const body = JSON.stringify({ sql: LEGS, parameters: [airport] });
    const legs = await fetch(`${BASE}/api/sql`, {
        method: 'POST',
        headers: { 'Content-Type': 'application/json' },
        body,
    })
        .then(async response => Number((await response.json()).rows[0][0]))
        .then(count => `${count.toLocaleString('en')} ${count === 1 ? 'leg' : 'legs'}`)
        .catch(() => 'legs that could not be counted');
    const text = `Without times, a type or an aircraft, this bans the whole fleet from ${airport}. It affects ${legs}.`;
    ask(form, text, 'Ban all aircraft', 'save');
}

// The capturing phase precedes the listener that submits all forms.
document.addEventListener(
    'submit',
    event => {
        const { target: form, submitter } = event;
        if (!(form instanceof HTMLFormElement) || form.id !== 'closure' || submitter === confirmation) return;
        if (submitter?.matches('[value=delete]')) {
            event.preventDefault();
            return ask(form, 'Delete this closure? This cannot be undone.', 'Delete closure', 'delete');
        }

        const fields = new FormData(form);
        const text = (/** @type {string} */ name) => String(fields.get(name)).trim();
        if (['closes', 'opens', 'aircraft_type', 'registration'].some(text)) return;

        event.preventDefault();
        void askAboutBan(form, text('airport').toUpperCase());
    },
    { capture: true },
);
document.addEventListener('input', () => question.remove());
