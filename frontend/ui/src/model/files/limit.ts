/** The most that is read of files at once, unpacked. */
export const maxBytes = 100e6;
