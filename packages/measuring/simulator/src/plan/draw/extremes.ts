// Gives some simulation plans (../plan.ts) keys with unusual characters, and others values above the size limit of objects with code. Both
// variations are drawn last and from their own random streams, so the rest of the plan stays as it was.
import { KEY_BYTES, type Key, PLAIN_VALUE_BYTES, type Prng, VALUE_BYTES } from '@halley/model'
import type { ClientStep, Plan } from '../plan.ts'

/** The shares of plans with such keys, and with such values. */
const ODD_KEYS = 0.1
const LARGE_VALUES = 0.05

/** Each turns a plain key into an unusual one. Different plain keys stay different. */
const ODDITIES: readonly ((key: Key) => Key)[] = [
  // A byte order mark, which decoders strip.
  (key) => `\ufeff${key}`,
  // Characters that end lines, separate fields or begin escapes.
  (key) => `${key}\u2028\u2029\u0085`,
  (key) => ` ${key} /\\%20#"=,:`,
  // In UTF-16 a surrogate pair sorts before U+FFFF, and in UTF-8 after it.
  (key) => `\u{10ffff}${key}`,
  (key) => `\uffff\ufffd${key}`,
  // Normalization would change it.
  (key) => `e\u0301${key}`,
  // The longest keys, which differ only at their ends.
  (key) => key.padStart(KEY_BYTES, '_')
]

/** Returns the plan as it is, or with odd keys, in a world that encodes its messages. */
export function withOddKeys(prng: Prng, plan: Plan): Plan {
  if (!prng.chance(ODD_KEYS)) return plan
  const odd = new Map(plan.keys.map(({ key }) => [key, prng.pick(ODDITIES)(key)]))
  const rename = <T extends { readonly key: Key }>(part: T): T => ({
    ...part,
    key: odd.get(part.key) ?? part.key
  })
  return {
    ...plan,
    world: { ...plan.world, bytes: true },
    keys: plan.keys.map(rename),
    clients: plan.clients.map((client) => ({ ...client, steps: client.steps.map(rename) })),
    watchers: plan.watchers.map(rename),
    faults: plan.faults.map((step) => (step.do === 'corrupt' ? rename(step) : step))
  }
}

/** The most padding that leaves room for the tag. */
const PADDING_BYTES = PLAIN_VALUE_BYTES - 64

/** Returns the plan as it is, or with large values in some of the puts to keys without code. */
export function withLargeValues(prng: Prng, plan: Plan): Plan {
  if (!prng.chance(LARGE_VALUES)) return plan
  const plain = new Set(plan.keys.flatMap(({ key, program }) => (program === undefined ? [key] : [])))
  const share = prng.next() / 2
  const pad = (step: ClientStep): ClientStep => {
    if (step.op !== 'put' || !plain.has(step.key) || !prng.chance(share)) return step
    const between = VALUE_BYTES + prng.below(PADDING_BYTES - VALUE_BYTES)
    return { ...step, padding: prng.pick([VALUE_BYTES, between, PADDING_BYTES]) }
  }
  return { ...plan, clients: plan.clients.map((client) => ({ ...client, steps: client.steps.map(pad) })) }
}
