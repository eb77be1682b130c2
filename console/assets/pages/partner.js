// Repeats a known partner's choice of ferry flights in the export form, until the user makes that choice.

/** @param {HTMLInputElement} partner @param {HTMLSelectElement} ferries */
function followPartner(partner, ferries) {
    const follow = () => {
        const name = partner.value.trim().toLowerCase();
        const known = [...(partner.list?.querySelectorAll('option') ?? [])].find(it => it.value.toLowerCase() === name);
        ferries.value = known?.getAttribute('data-omit-ferries') ?? 'false';
    };
    partner.addEventListener('input', follow);
    ferries.addEventListener('change', () => partner.removeEventListener('input', follow));
}

const [partner, ferries] = ['partner', 'omit_ferries'].map(it => document.querySelector(`#export [name=${it}]`));
if (partner instanceof HTMLInputElement && ferries instanceof HTMLSelectElement) followPartner(partner, ferries);

export {};
