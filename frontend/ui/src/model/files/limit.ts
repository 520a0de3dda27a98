/** The maximum total uncompressed size of the files in one upload. */
export const maxBytes = 100e6;
