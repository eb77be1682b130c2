// Asks before the form for closures saves an airport code alone, which bans the whole fleet.

import { BASE } from './parts.js';

const LEGS = `SELECT count(*) FROM legs
    WHERE $1::text IN (departure_airport, arrival_airport) AND operating_carrier IS NULL AND service_type NOT IN ('U', 'V')`;

const question = Object.assign(document.createElement('p'), { className: 'notice', role: 'alert' });
const confirmation = Object.assign(document.createElement('button'), { type: 'submit', className: 'danger' });
confirmation.textContent = 'Ban all aircraft';
confirmation.setAttribute('form', 'closure');

/** @param {HTMLFormElement} form @param {string} airport */
async function ask(form, airport) {
    const body = JSON.stringify({ sql: LEGS, parameters: [airport] });
    const legs = await fetch(`${BASE}/api/sql`, {
        method: 'POST',
        headers: { 'Content-Type': 'application/json' },
        body,
    })
        .then(async response => Number((await response.json()).rows[0][0]))
        .then(count => `${count.toLocaleString('en')} ${count === 1 ? 'leg' : 'legs'}`)
        .catch(() => 'legs that could not be counted');
    const text = `Without times, a type or an aircraft, this bans the whole fleet from ${airport}. It affects ${legs}. `;
    question.replaceChildren(text, confirmation);
    form.closest('.frame')?.before(question);
    question.scrollIntoView({ block: 'nearest' });
}

// The capturing phase precedes the listener that submits all forms.
document.addEventListener(
    'submit',
    event => {
        const { target: form, submitter } = event;
        if (!(form instanceof HTMLFormElement) || form.id !== 'closure') return;
        if (submitter === confirmation || submitter?.matches('[value=delete]')) return;

        const fields = new FormData(form);
        const text = (/** @type {string} */ name) => String(fields.get(name)).trim();
        if (['closes', 'opens', 'aircraft_type', 'registration'].some(text)) return;

        event.preventDefault();
        void ask(form, text('airport').toUpperCase());
    },
    { capture: true },
);
document.addEventListener('input', () => question.remove());
