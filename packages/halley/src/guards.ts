// Refuses options that are meant to restrict a request, but would be ignored. Untyped programs misspell them, or pass them to a method
// that lacks them, and the request would then run unrestricted. Other unknown options are harmless, and stay allowed.
import { HalleyError } from './errors.ts'

const GUARDS = ['pin', 'update', 'ifAbsent', 'ifMatch', 'ifNoneMatch', 'dryRun', 'idempotencyKey', 'user']

const BY_LETTERS = new Map(GUARDS.map((guard) => [guard.toLowerCase(), guard]))

/**
 * @param lacking the guards that this method does not have. None has `user`: only `halley-dht/client` signs requests.
 * @throws HalleyError REQUEST_INVALID
 */
export function checkGuards(options: object, ...lacking: string[]): void {
  for (const [name, value] of Object.entries(options)) {
    const guard = BY_LETTERS.get(name.toLowerCase().replace(/[-_]/g, ''))
    if (guard === undefined || value === undefined || value === false) continue
    if (guard === 'user' || lacking.includes(guard))
      throw new HalleyError('REQUEST_INVALID', `this method has no option "${guard}"`)
    if (name !== guard) throw new HalleyError('REQUEST_INVALID', `the option "${name}" is spelt "${guard}"`)
  }
}
