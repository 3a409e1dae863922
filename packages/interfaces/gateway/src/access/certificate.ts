// Reads the certificate of an HTTPS gateway and its private key.
import { createPrivateKey, X509Certificate } from 'node:crypto'
import { createSecureContext, type SecureContextOptions } from 'node:tls'

export interface Certificate {
  readonly context: SecureContextOptions
  /** In milliseconds since 1970. */
  readonly expiresAt: number
}

/** @param pem a certificate, its chain, and its private key @throws Error */
export function parseCertificate(pem: string): Certificate {
  if (!/BEGIN (?:TRUSTED )?CERTIFICATE/.test(pem)) throw new Error('there is no certificate in PEM')
  if (!/BEGIN [A-Z ]*PRIVATE KEY/.test(pem))
    throw new Error('there is no private key; --tls-key names its file')
  if (/BEGIN ENCRYPTED PRIVATE KEY|Proc-Type: *4,ENCRYPTED/.test(pem))
    throw new Error(
      'the private key is encrypted with a passphrase; decrypt it with `openssl pkey -in KEY -out PLAIN_KEY`'
    )
  const certificate = new X509Certificate(pem)
  // OpenSSL compares the two only if they use the same algorithm. Otherwise it accepts them, and
  // every handshake fails.
  if (!certificate.checkPrivateKey(createPrivateKey(pem)))
    throw new Error('the private key does not belong to the certificate')
  const context = { cert: pem, key: pem }
  createSecureContext(context)
  return { context, expiresAt: certificate.validToDate.getTime() }
}
