// Converts the data of groups to the old forms that release 0.3.0 reads (dht/model/src/legacy). Raft passes values on without reading them, so
// they are converted by their keys: on their way to a member of that release, and on a disk that it may open.
//
// No key changes, and each value is converted by itself. So the members of a group may hold one entry in different forms, and mean the
// same. Whatever needs no change, or is damaged, is returned as it is.
import { hasCodeFields } from '@halley/model'
import { CODE, KEYS, OBJECT } from '../objects/format.ts'
import {
  ANSWER,
  DEAD_BODY,
  DEAD_HEAD,
  ENVELOPE,
  isAnswerKey,
  NAME,
  OUTBOX_KEYS,
  RECEIVED
} from '../outbox/format.ts'
import { CUT_DIGITS } from '../questions.ts'
import type { Entry } from '../raft/entries.ts'
import type { RaftMessage } from '../raft/messages.ts'
import type { Change } from './journal.ts'
import { ENTRY, type StoredFormat } from './layout.ts'

/** The formats that can have tagged fields, by the first letter of their keys. */
const FORMATS: Readonly<Record<string, StoredFormat<unknown>>> = {
  [KEYS.object]: OBJECT,
  [KEYS.code]: CODE,
  [OUTBOX_KEYS.envelope]: ENVELOPE,
  [OUTBOX_KEYS.failed]: ENVELOPE,
  [OUTBOX_KEYS.id]: NAME,
  [OUTBOX_KEYS.deadHead]: DEAD_HEAD,
  [OUTBOX_KEYS.deadBody]: DEAD_BODY,
  [OUTBOX_KEYS.inbox]: RECEIVED,
  [OUTBOX_KEYS.wideInbox]: RECEIVED
}

/** Matches the disk keys of a group's log (`l`) and state (`d`); see layout.ts. */
const DISK_KEY = /^(?:G.|H..)([ld])/s

/** Converts a change that is on its way to the disk. */
export function toLegacyChange(change: Change): Change {
  const [key, value, ...hint] = change
  const [prefix, part] = DISK_KEY.exec(key) ?? []
  if (value === null || prefix === undefined) return change
  const converted = part === 'l' ? legacyEntryBytes(value) : legacyValue(key.slice(prefix.length), value)
  return converted === value ? change : [key, converted, ...hint]
}

export function toLegacyRaftMessage(rpc: RaftMessage): RaftMessage {
  if (rpc.type === 'append') return { ...rpc, entries: rpc.entries.map(legacyEntry) }
  if (rpc.type !== 'snapshot') return rpc
  return { ...rpc, pairs: rpc.pairs.map(([key, value]) => [key, legacyValue(key, value)]) }
}

function legacyEntryBytes(bytes: Uint8Array): Uint8Array {
  const entry = ENTRY.tryDecode(bytes)
  if (entry === undefined) return bytes
  const converted = legacyEntry(entry)
  return converted === entry ? bytes : ENTRY.encode(converted)
}

function legacyEntry(entry: Entry): Entry {
  const { term, changes: given, members } = entry
  const changes = given.map(([key, value]): Change => [key, value && legacyValue(key, value)])
  const isSame = changes.every(([, value], at) => value === given[at]?.[1])
  return isSame ? entry : { term, changes, ...(members && { members }) }
}

/** @param key of the state */
function legacyValue(key: string, bytes: Uint8Array): Uint8Array {
  if (key.startsWith(KEYS.saved)) return legacySavedValue(key.slice(KEYS.saved.length + CUT_DIGITS), bytes)
  const format = isAnswerKey(key) ? ANSWER : FORMATS[key.charAt(0)]
  const value = format?.tryDecode(bytes)
  if (format === undefined || value === undefined) return bytes
  const legacy = format.encode(value, true)
  if (Buffer.compare(legacy, bytes) === 0) return bytes
  // Code that 0.3.0 has written itself must keep the order of its marks, on which its id depends.
  return format === CODE && !hasCodeFields(bytes) ? bytes : legacy
}

/** A consistent snapshot saves the former value of a key after one byte (objects/consistent-snapshots.ts). */
function legacySavedValue(key: string, bytes: Uint8Array): Uint8Array {
  const former = bytes.subarray(1)
  const converted = legacyValue(key, former)
  return converted === former ? bytes : Buffer.concat([bytes.subarray(0, 1), converted])
}
