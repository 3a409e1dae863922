// Makes a self-signed TLS certificate for one host (RFC 5280). Node.js can sign and read certificates, but cannot write one.
import { generateKeyPairSync, randomBytes, sign, X509Certificate } from 'node:crypto'
import { isIP } from 'node:net'

/** Apple's systems refuse a longer one. */
const VALID_DAYS = 825
const DAY_MS = 86_400_000

/** Object identifiers, in DER. */
const OID = {
  ecdsaWithSha256: '06082a8648ce3d040302',
  commonName: '0603550403',
  subjectAltName: '0603551d11',
  extendedKeyUsage: '0603551d25',
  serverAuth: '06082b06010505070301'
}

/**
 * The certificate and its private key, in PEM. It is valid for `localhost` too, for tunnels and for commands on the node's own machine.
 * @param name tells it from the other certificates that a client trusts
 */
export function selfSigned(name: string, host: string, now: number): { cert: string; key: string } {
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'prime256v1' })
  const algorithm = sequence(oid('ecdsaWithSha256'))
  const subject = sequence(der(0x31, sequence(oid('commonName'), der(0x0c, Buffer.from(name)))))
  const hosts = [...new Set([host, 'localhost', '127.0.0.1'])].map(generalName)
  const extensions = sequence(
    sequence(oid('subjectAltName'), der(0x04, sequence(...hosts))),
    sequence(oid('extendedKeyUsage'), der(0x04, sequence(oid('serverAuth'))))
  )
  const signed = sequence(
    // Version 3, and a positive serial number.
    der(0xa0, der(0x02, Buffer.of(2))),
    der(0x02, Buffer.of(1), randomBytes(15)),
    algorithm,
    subject,
    // The clock of a server may be behind.
    sequence(time(now - DAY_MS), time(now + (VALID_DAYS - 1) * DAY_MS)),
    subject,
    publicKey.export({ type: 'spki', format: 'der' }),
    der(0xa3, extensions)
  )
  const signature = der(0x03, Buffer.of(0), sign('sha256', signed, privateKey))
  return {
    cert: new X509Certificate(sequence(signed, algorithm, signature)).toString(),
    key: privateKey.export({ type: 'pkcs8', format: 'pem' }).toString()
  }
}

function generalName(host: string): Buffer {
  if (isIP(host) === 0) return der(0x82, Buffer.from(host))
  if (isIP(host) === 4) return der(0x87, Buffer.from(host.split('.').map(Number)))
  // A URL writes all groups of an IPv6 address in hex.
  const halves = new URL(`http://[${host}]`).hostname.slice(1, -1).split('::')
  const [start = '', end = ''] = halves.map((half) =>
    (half.match(/\w+/g) ?? []).map((group) => group.padStart(4, '0')).join('')
  )
  return der(0x87, Buffer.from(start + end.padStart(32 - start.length, '0'), 'hex'))
}

/** UTCTime until 2049, and GeneralizedTime from then on. */
function time(ms: number): Buffer {
  const text = new Date(ms).toISOString().replace(/[-:T]|\.\d+/g, '')
  return text < '2050' ? der(0x17, Buffer.from(text.slice(2))) : der(0x18, Buffer.from(text))
}

function oid(name: keyof typeof OID): Buffer {
  return Buffer.from(OID[name], 'hex')
}

function sequence(...parts: Buffer[]): Buffer {
  return der(0x30, ...parts)
}

function der(tag: number, ...parts: Buffer[]): Buffer {
  const content = Buffer.concat(parts)
  const { length } = content
  const size = length < 128 ? [length] : length < 256 ? [0x81, length] : [0x82, length >> 8, length & 255]
  return Buffer.concat([Buffer.of(tag, ...size), content])
}
