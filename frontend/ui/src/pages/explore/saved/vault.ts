// Encrypts what stays in the browser after a logout. The browser's own cryptography is missing on plain HTTP.
import { xchacha20poly1305 } from '@noble/ciphers/chacha.js';
import { bytesToHex, bytesToUtf8, concatBytes, hexToBytes, utf8ToBytes } from '@noble/ciphers/utils.js';

const nonceBytes = 24;

export function seal(key: string, text: string): string {
  const nonce = crypto.getRandomValues(new Uint8Array(nonceBytes));
  return bytesToHex(concatBytes(nonce, xchacha20poly1305(hexToBytes(key), nonce).encrypt(utf8ToBytes(text))));
}

/** Throws unless the text was sealed with this key. */
export function unseal(key: string, sealed: string): string {
  const bytes = hexToBytes(sealed);
  return bytesToUtf8(xchacha20poly1305(hexToBytes(key), bytes.subarray(0, nonceBytes)).decrypt(bytes.subarray(nonceBytes)));
}
