// Highlights the changes that other users have made since this browser's last visit to the Changes page.

import { visit } from './news.js';
import { said } from './times.js';

const since = visit();
const news = document.getElementById('news');
if (since && news) {
    const rows = [...document.querySelectorAll('tr[data-other]')];
    const at = (/** @type {Element} */ row) => new Date(row.querySelector('time')?.getAttribute('datetime') ?? '');
    const found = rows.filter(row => at(row) > new Date(since));
    for (const row of found) row.classList.add('news');
    const link = news.querySelector('a');
    const text = news.querySelector('span');
    if (found.length > 0 && link && text && !new URLSearchParams(location.search).has('since')) {
        const number = found.length === rows.length ? `At least ${found.length}` : String(found.length);
        text.textContent = `${number} ${found.length === 1 ? 'change' : 'changes'} by other users since your last visit, ${said(new Date(since))}.`;
        link.href = `/changes?who=others&since=${encodeURIComponent(since)}`;
        news.hidden = false;
    }
}
