// Lets the real nodes in a test's process behave as they do beside a node of an earlier version.
import type { TestContext } from 'node:test'
import { PeerVersions } from '../src/peers/versions.ts'

/** Until the test ends, each node believes that its peers read only the forms before this one. */
export function peersLack(t: TestContext, form: number): void {
  t.mock.method(PeerVersions.prototype, 'of', () => ({ version: '0.2.0', forms: form - 1 }))
  t.mock.method(PeerVersions.prototype, 'readByAll', () => form - 1)
}
