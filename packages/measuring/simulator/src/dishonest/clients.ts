// Simulated clients of owned keys (docs/build/owned.md). They ask only honest nodes and verify
// nothing, so the checks (run.ts) judge the nodes alone.
//
// These runs reuse the steps of an ordinary plan (../plan/plan.ts), whose fields mean something
// else here:
//
//   get                 reads the key. With `knowing`, it reads every replica
//   put, delete         with `knowing`, writes the key's value. Otherwise it writes one of the
//                       client's two named entries
//   put with `code`     writes new rules, which depend on the first word of the tag
//   `proof=forged`      the entry is signed with another key

import {
  type ClientRequest,
  encodeValue,
  type Key,
  type Rules,
  type SignedEntry,
  signedKey
} from '@halley/model'
import type { ClientPlan, ClientStep } from '../plan/plan.ts'
import { PlannedClient } from '../run/clients.ts'
import { publicKeyOf, signEntry } from '../world/users.ts'
import type { World } from '../world/world.ts'

export const OWNER = 'owner'

/**
 * The owner's rules, by the first word of the tag. A simulated validator is a word, and refuses
 * entries that contain it (../world/users.ts).
 */
const RULES: Readonly<Record<string, Rules>> = {
  fine: { writers: [publicKeyOf('writer')], validator: 'spam' },
  spam: { validator: 'rude', banned: [publicKeyOf('banned')] },
  rude: { writers: [publicKeyOf('writer')] }
}

/** An entry that its author has really signed. */
export interface Written {
  readonly key: Key
  readonly entry: SignedEntry
  isAcknowledged: boolean
}

export class OwnedClient extends PlannedClient {
  readonly #written: Written[]

  /** @param written the list to which the client adds each entry that it signs */
  constructor(own: ClientPlan, world: World, written: Written[]) {
    super(own, world)
    this.#written = written
  }

  protected take(step: ClientStep, _: string, at: number): void {
    const { op, key, node, knowing, proof } = step
    const written =
      op === 'get' ? undefined : { key, entry: this.#entryOf(step, at), isAcknowledged: false }
    if (written !== undefined && proof !== 'forged') this.#written.push(written)
    const request: ClientRequest =
      written === undefined
        ? { op: 'get', key, ...(knowing && { everyHome: true }) }
        : { op: 'put', key, value: encodeValue([written.entry]) }
    const next = (): void => this.begin()
    const answered = ({ ok }: { readonly ok: boolean }): void => {
      if (written !== undefined) written.isAcknowledged = ok
      next()
    }
    if (!this.world.ask(node, this.own.name, request, { answered, broken: next })) next()
  }

  // Sequence numbers change only every 500 ms, so that some entries have the same one.
  #entryOf({ op, key, knowing, tag = '', code, proof }: ClientStep, at: number): SignedEntry {
    const author = publicKeyOf(this.own.name)
    const seq = 1 + Math.floor(this.world.agenda.now / 500)
    const name = knowing || code ? '' : `entry ${at % 2}`
    const content = code
      ? ({ kind: 'rules', body: JSON.stringify(RULES[tag.split('-')[0] as string]) } as const)
      : op === 'put'
        ? ({ kind: 'value', body: JSON.stringify(tag) } as const)
        : ({ kind: 'deleted', body: '' } as const)
    const signer = proof === 'forged' ? 'forger' : author
    return signEntry(signedKey(key), { author, name, seq, ...content }, signer)
  }
}
