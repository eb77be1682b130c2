// Inspects a file in the browser before it is uploaded.

/** The number of leading bytes that are checked for an unsupported file type. */
export const HEAD_BYTES = 4096;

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
    const binary =
        'This is not a text file or a workbook. Choose an SSIM, Excel or CSV file. If it is in UTF-16, save it as UTF-8.';
    return advice ?? (isBinary ? binary : '');
}
