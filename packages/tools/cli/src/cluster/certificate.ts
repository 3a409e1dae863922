// Makes a self-signed TLS certificate for one host. Node.js can sign and read certificates, but
// cannot write one.
import { isIP } from 'node:net'

/** Apple's systems refuse a certificate that is valid for longer. */
const VALID_DAYS = 825
const DAY_MS = 86_400_000

/**
 * The certificate and its private key, in PEM. It is valid for `localhost` too, for tunnels and for
 * commands on the node's own machine.
 * @param name the common name, which distinguishes the certificate from others that a client trusts
 */
export async function selfSigned(
  name: string,
  host: string,
  now: number
): Promise<{ cert: string; key: string }> {
  // Loaded only here, so that the other commands start faster.
  const { generate } = (await import('selfsigned')).default
  // RFC 5280 numbers the kinds of name: 2 is a host name, and 7 an address. A URL writes all groups
  // of an IPv6 address in hex.
  const altNames = [...new Set([host, 'localhost', '127.0.0.1'])].map((value) => {
    if (isIP(value) === 0) return { type: 2, value } as const
    const ip = isIP(value) === 4 ? value : new URL(`http://[${value}]`).hostname.slice(1, -1)
    return { type: 7, ip } as const
  })
  const { cert, private: key } = await generate([{ name: 'commonName', value: name }], {
    keyType: 'ec',
    algorithm: 'sha256',
    // The clock of a server may be behind.
    notBeforeDate: new Date(now - DAY_MS),
    notAfterDate: new Date(now + (VALID_DAYS - 1) * DAY_MS),
    extensions: [
      { name: 'subjectAltName', altNames },
      { name: 'extKeyUsage', serverAuth: true }
    ]
  })
  // The certificate ends with a line break, because those of all nodes are joined into one file.
  return { cert: `${cert.trimEnd()}\n`, key }
}
