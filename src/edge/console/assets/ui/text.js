// Cleans up pasted text.

/**
 * Returns text as it looks: without invisible characters, and with composed accents. The server does the same.
 * @param {string} text
 */
export const visible = (text) => text.replace(/\p{Default_Ignorable_Code_Point}/gu, "").normalize("NFC");
