// Checks the sizes that an event must not exceed: of a value that handlers receive, and of the
// concurrent versions (siblings) of an object.
import {
  applyEdits,
  type Content,
  type Edit,
  type EncodedValue,
  type Failure,
  hasLargeValue,
  includesDot,
  LARGE_SIBLINGS_BYTES,
  type ObjectRecord,
  outrankedIn,
  recordOverflow,
  SIBLINGS,
  SIBLINGS_BYTES,
  type Sibling,
  siblingBytes,
  TIMERS,
  VALUE_BYTES,
  withoutOutranked
} from '@halley/model'

/** A failure if the value is too large for an object with code. */
export function tooLargeForHandlers(
  value: EncodedValue | undefined,
  allowed = VALUE_BYTES
): Failure | undefined {
  const used = value?.length ?? 0
  if (used <= allowed) return undefined
  const message = `the value takes ${used} bytes encoded; an object with code takes at most ${allowed}`
  return { code: 'VALUE_TOO_LARGE', message, details: { used, allowed } }
}

/**
 * A failure if the edits would leave too many concurrent versions, or too large ones. Edits that
 * make them fewer or smaller are always allowed.
 *
 * So is a deploy that may repair the object: it adds no version, and with an onMerge only the limit
 * of a record bounds its bytes.
 */
export function siblingsFull(
  record: ObjectRecord,
  edits: readonly Edit[],
  isDeploy = false
): Failure | undefined {
  if (edits.length === 0) return undefined
  if (edits.length === 1 && replacesAll(edits[0] as Edit, record.siblings)) return undefined
  // Rivals must not use up the object's room, so they count only for their own writes.
  const outranked = outrankedIn(record)
  const isOfRival = edits.some(
    ({ content }) => content !== undefined && outranked.has(content.born)
  )
  const counted = isOfRival ? record : withoutOutranked(record)
  const before = counted.siblings
  const after = applyEdits(counted, TRIAL_ACTOR, edits).siblings
  if (after.length > SIBLINGS && after.length >= before.length && !isDeploy) {
    const message = `the object would have ${after.length} concurrent versions, ${SIBLINGS} are allowed; ${adviceFor(before)}`
    return { code: 'SIBLINGS_FULL', message, details: { used: after.length, allowed: SIBLINGS } }
  }
  if (isDeploy && !isOfRival && edits.every(({ content }) => hasOnMerge(content))) return undefined
  const bytes = bytesOf(after)
  const allowed = hasLargeValue({ siblings: after }) ? LARGE_SIBLINGS_BYTES : SIBLINGS_BYTES
  if (after.length > 1 && bytes > allowed && bytes > bytesOf(before)) {
    const message = `the object's concurrent versions would take ${bytes} bytes, ${allowed} are allowed; ${adviceFor(before)}`
    return { code: 'SIBLINGS_FULL', message, details: { used: bytes, allowed } }
  }
  return undefined
}

/** Whether no replica could store the record after the edits. */
export function exceedsRecord(record: ObjectRecord, edits: readonly Edit[]): boolean {
  return recordOverflow(applyEdits(record, TRIAL_ACTOR, edits)) !== undefined
}

function hasOnMerge(version: Content | undefined): boolean {
  return version?.code?.handlers.includes('onMerge') === true
}

/** Whether the edit supersedes all versions, which is the usual case. */
function replacesAll({ supersedes }: Edit, siblings: readonly Sibling[]): boolean {
  for (const { dot } of siblings) if (!includesDot(supersedes, dot)) return false
  return true
}

/** Putting a value over versions with code would remove the code. */
function adviceFor(versions: readonly Sibling[]): string {
  if (versions.every(hasOnMerge))
    return `its onMerge fails, or leaves more than ${TIMERS} timers. See the object's log, and deploy an onMerge that makes one version of them`
  const values = versions.filter(({ kind, code }) => kind === 'value' && code === undefined)
  if (!versions.some(({ code }) => code !== undefined))
    return 'get it, and put with the context that the get answers'
  // A deploy leaves plain values beside code as they are.
  if (values.length > 0)
    return 'some are plain values beside its code: send an update without a context, which drops them. If the code has no onUpdate, deploy one first'
  return 'deploy its code with an onMerge, which makes one version of them, or with crdt fields, which merge by themselves'
}

/** The actor for a trial edit, whose dots do not matter. */
const TRIAL_ACTOR = '0000000000000000'

/** Histories do not count, because they may grow while a state shrinks. */
function bytesOf(siblings: readonly Sibling[]): number {
  return siblings.reduce(
    (sum, { history, createdAt, ...sibling }) => sum + siblingBytes(sibling),
    0
  )
}
