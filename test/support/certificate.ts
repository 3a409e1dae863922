// Certificates for 127.0.0.1, which openssl makes for a test.
import { execFileSync, spawnSync } from 'node:child_process'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { temporaryFolder } from './folder.ts'

export const NO_OPENSSL =
  spawnSync('openssl', ['version']).status === 0 ? false : 'openssl is not installed'

export const EC = ['ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1']

/** Writes a certificate and its key, and returns their paths. `make` replaces both files. */
export function certify(t: TestContext) {
  const folder = temporaryFolder(t)
  const [cert, key] = [join(folder, 'cert.pem'), join(folder, 'key.pem')]
  const make = (name: string, kind = EC, days = 90) => {
    const subject = ['-subj', `/CN=${name}`, '-addext', 'subjectAltName=IP:127.0.0.1']
    const files = ['-keyout', key, '-out', cert, '-days', String(days)]
    execFileSync('openssl', ['req', '-x509', '-nodes', '-newkey', ...kind, ...subject, ...files], {
      stdio: 'pipe'
    })
  }
  make('first')
  return { cert, key, make }
}
