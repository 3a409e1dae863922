// Sends a command's request for one object, which may be always-writable or ordered. A request is
// retried, with an id that makes it idempotent, if the object is ordered or the command has several
// nodes.

import { randomUUID } from 'node:crypto'
import { steadyMs } from '@halley/clock'
import { asksAsOwner } from '@halley/model'
import { causeOf, effectOf, isRemembered } from '@halley/model/retries'
import type { KeysPage, OwnerRequest } from 'halley'
import { asResult, CliError, hasCode, reworded } from '../errors.ts'
import type { ObjectOptions } from '../input/command.ts'
import { type ApiRequest, ask, getJson, objectPath, type Reply, withQuery } from './ask.ts'
import { OWNER_FILE, type OwnerOptions, proofOf } from './owner.ts'
import { Retries } from './retries.ts'

/** Long enough for a node to restart. The node itself has already waited for a leader. */
const RETRY_PERIOD_MS = 10_000

/**
 * The timeout of the extra request that checks whether the user has mixed up ordered and
 * always-writable keys. It only adds a hint to an error.
 */
const HINT_MS = 1_000

/**
 * Sends a request for the object with this key. If there is none, but the other kind of object has
 * the key, the error advises adding or leaving out `--ordered`.
 * @param apiRequest its path is what follows the key: `/inspect`, `?set=true`, or nothing
 * @throws CliError as `ask`
 */
export async function askObject(
  options: ObjectOptions,
  key: string,
  apiRequest: ApiRequest
): Promise<Reply> {
  const send = options.ordered || options.failover ? askUntilAnswered : ask
  try {
    return await send(options, {
      ...apiRequest,
      path: objectPath(key, apiRequest.path, options.ordered)
    })
  } catch (error) {
    if (!hasCode(error, 'NOT_FOUND') || options.json || !(await isInOtherSpace(options, key)))
      throw error
    const hint = options.ordered
      ? 'there is an always-writable one: leave out --ordered'
      : 'there is an ordered one: add --ordered'
    throw reworded(error, `${error.message}; ${hint}`)
  }
}

/** The flags with which the owner of a single object acts. */
export interface OwnedOptions extends ObjectOptions, OwnerOptions {
  readonly owned?: boolean
  readonly adopt?: boolean
  readonly handTo?: string
}

/** As `askObject`, and signed by the owner if the flags ask for that. */
export async function askAsOwner(
  options: OwnedOptions,
  signed: Pick<OwnerRequest, 'action' | 'key' | 'code' | 'value'>,
  apiRequest: ApiRequest
): Promise<Reply> {
  if (!asksAsOwner(options)) return askObject(options, signed.key, apiRequest)
  const { ownerKey, ordered, adopt, handTo } = options
  if (ownerKey === undefined) {
    const message = `there is no ${OWNER_FILE} here. Name the owner's key with --owner-key FILE, or make one with "halley keygen ${OWNER_FILE}"`
    throw new CliError('NOT_OWNER', message)
  }
  const { audience } = await getJson<Pick<OwnerRequest, 'audience'>>(options, '/v1/hello')
  const ownerProof = await proofOf(ownerKey, { ...signed, ordered, adopt, handTo, audience })
  const path = withQuery(apiRequest.path, { owned: true, adopt, handTo })
  return askObject(options, signed.key, { ...apiRequest, path, ownerProof })
}

interface Retrying {
  readonly id?: string
  /** The age of an attempt that an earlier run of the command has made with this id. */
  readonly sentAgoMs?: number | undefined
  readonly retries?: Retries
}

/** Retries with one id, so the request takes effect at most once. @throws CliError as `ask` */
export async function askUntilAnswered(
  options: ObjectOptions,
  apiRequest: ApiRequest,
  {
    id = randomUUID(),
    sentAgoMs,
    retries = new Retries(options, { err: () => {} }, RETRY_PERIOD_MS)
  }: Retrying = {}
): Promise<Reply> {
  const startMs = steadyMs() - (sentAgoMs ?? 0)
  let mayHaveRun = sentAgoMs !== undefined
  const attempt = {
    id,
    // A getter, because finding a node that answers takes time too. 0 tells the node that no
    // earlier attempt can have run, so any other time is at least 1.
    get elapsedMs(): number {
      return mayHaveRun ? Math.floor(steadyMs() - startMs) + 1 : 0
    }
  }
  const send = async (): Promise<Reply> => {
    try {
      return await ask(options, { ...apiRequest, attempt })
    } catch (error) {
      mayHaveRun ||= isOutcomeUnknown(error)
      throw error
    }
  }
  // If the object's Raft group has no leader, the node has already waited for one. A retry is then
  // worth the time only to learn the outcome of an attempt that may have run. Any other error is
  // retried, unless every retry with this id would get it again (`isRemembered`).
  const isWorthRetrying = (error: CliError): boolean =>
    causeOf(error) === 'leader' ? mayHaveRun : !isRemembered(error)
  try {
    return await retries.run(send, isWorthRetrying)
  } catch (error) {
    // If the request itself is at fault, as after a refusal, `causeOf` is undefined, and the error
    // is the request's true outcome. Any other error concerns only the last attempt. An earlier
    // attempt may then have taken effect, and the message has to say so.
    if (!mayHaveRun || !(error instanceof CliError) || causeOf(error) === undefined) throw error
    const message = isOutcomeUnknown(error)
      ? error.message
      : `an earlier attempt may have taken effect; the last one failed: ${error.message}`
    throw reworded(error, message, { outcome: 'unknown' })
  }
}

function isOutcomeUnknown(error: unknown): boolean {
  return error instanceof CliError && effectOf(error) === 'unknown'
}

/**
 * Whether an object of the other kind, ordered or always-writable, has this key. Neither request
 * runs a handler, and a listing creates no groups.
 */
async function isInOtherSpace(options: ObjectOptions, key: string): Promise<boolean> {
  const path = options.ordered
    ? objectPath(key, '/inspect')
    : `/v1/ordered?limit=1&prefix=${encodeURIComponent(key)}`
  const reply = await ask(options, { method: 'GET', path, silenceMs: HINT_MS }).catch(asResult)
  // The node may be old or slow, or the token may lack the right. The error is then shown without a
  // hint.
  if (reply instanceof CliError) return false
  if (options.ordered)
    return (reply.body.versions as { kind: string }[]).some(({ kind }) => kind === 'value')
  return (reply.body as unknown as KeysPage).keys[0]?.key === key
}

/**
 * The pages of a listing.
 * @param read gets the cursor that the previous page has named, or at first `start`
 */
export async function* pagesOf<Page extends { readonly next?: string | undefined }>(
  read: (next: string | undefined) => Promise<Page>,
  start?: string
): AsyncGenerator<Page> {
  let next = start
  do {
    const page = await read(next)
    yield page
    next = page.next
  } while (next !== undefined)
}

/** The maximum number of keys that a node lists in one answer. */
const PAGE = 1_000

/** Lists the keys that a node has, one page at a time. */
export async function* keyPages(
  retries: Retries,
  prefix = '',
  after = '',
  max = Number.POSITIVE_INFINITY,
  isOrdered = false
): AsyncGenerator<KeysPage> {
  let [next, left]: [string | undefined, number] = [after, max]
  while (next !== undefined && left > 0) {
    const query = { prefix, after: next, limit: Math.min(left, PAGE) }
    const page: KeysPage = await retries.get(
      withQuery(isOrdered ? '/v1/ordered' : '/v1/keys', query)
    )
    yield page
    next = page.next
    left -= page.keys.length
  }
}
