// Inspects a file in the browser before it is uploaded.

/** The number of leading bytes that are checked for an unsupported file type. */
export const HEAD_BYTES = 4096;

/** The maximum number of bytes scanned for carriers and the encoding. */
const SCANNED_BYTES_MAX = 64 << 20;

/**
 * The magic numbers of unsupported file types, each with advice for the user.
 * @type {[number[], string][]}
 */
const UNSUPPORTED = [
    [[0x1f, 0x8b], 'This file is compressed. Extract it first.'],
    [[0x25, 0x50, 0x44, 0x46], 'This is a PDF. Ask for the schedule as an SSIM file.'],
];

/**
 * Returns the reason that a file's first bytes rule out an import, or an empty string.
 * @param {Uint8Array} bytes
 */
export function objection(bytes) {
    if (!bytes.length) return 'This file is empty.';
    const startsWith = (/** @type {number[]} */ first) => first.every((byte, at) => bytes[at] === byte);
    const [, advice] = UNSUPPORTED.find(([first]) => startsWith(first)) ?? [];
    // UTF-16 text and workbooks also contain zero bytes.
    const isBinary =
        bytes.includes(0) &&
        ![
            [0xff, 0xfe],
            [0xfe, 0xff],
            [0x50, 0x4b],
            [0xd0, 0xcf],
        ].some(startsWith);
    return advice ?? (isBinary ? 'This is not a text file or a workbook. Choose an SSIM, Excel or CSV file.' : '');
}

/**
 * Detects the carriers of an SSIM file and the encoding of a CSV file, for the import request.
 * @param {File} file
 */
export async function factsOf(file) {
    const bytes = await file.slice(0, SCANNED_BYTES_MAX).arrayBuffer();
    try {
        const text = new TextDecoder('utf-8', { fatal: true }).decode(bytes, { stream: file.size > SCANNED_BYTES_MAX });
        const isWholeSchedule = file.size <= SCANNED_BYTES_MAX && /^1AIRLINE.*[\r\n]/.test(text);
        const carriers = isWholeSchedule ? [...text.matchAll(/^[23].([A-Z0-9]{2,3})/gm)].map(it => it[1]) : [];
        return { carriers: [...new Set(carriers)].join(','), encoding: '' };
    } catch {
        // Spreadsheets export Windows-1252. The server ignores this for a file with a byte order mark.
        return { carriers: '', encoding: 'WIN1252' };
    }
}
