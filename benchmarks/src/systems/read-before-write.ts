// A benchmark client that keeps each key's context (the versions that it has seen), as an
// application should. A put with the context replaces those versions, and stands beside any others
// as a sibling: it is Dynamo's put.
//
// After puts of one key that overlapped, and after a failed put, the client does not know all
// siblings. It then gets the key before the next put. It does the same when a put is refused
// because the object has too many siblings.

export interface Store<What, Found> {
  /** @returns the context after the put */
  put(key: string, what: What, context: string | undefined): Promise<string | undefined>
  get(key: string): Promise<{ readonly found: Found; readonly context: string | undefined }>
}

export interface Client<What, Found> {
  put(key: string, what: What): Promise<void>
  get(key: string): Promise<Found>
}

/**
 * Attempts of one put. Several may be needed, because other requests may create siblings between
 * the get and the put.
 */
const TRIES = 3

interface Known {
  /** Undefined if the client may not know all siblings. */
  context: string | undefined
  /** Puts of the key that are in flight, and that have begun so far. */
  writing: number
  begun: number
}

export function withReadBeforeWrite<What, Found>(store: Store<What, Found>): Client<What, Found> {
  const keys = new Map<string, Known>()

  /**
   * The context of all siblings, or undefined if there is no object, as after a put that failed.
   */
  const current = async (key: string): Promise<string | undefined> => {
    try {
      return (await store.get(key)).context
    } catch (error) {
      if ((error as { code?: string }).code !== 'ABSENT') throw error
      return undefined
    }
  }

  const putOver = async (key: string, what: What, context: string | undefined) => {
    for (let tries = 1; ; tries++) {
      try {
        return await store.put(key, what, context)
      } catch (error) {
        if ((error as { code?: string }).code !== 'SIBLINGS_FULL' || tries === TRIES) throw error
        context = await current(key)
      }
    }
  }

  const put = async (key: string, what: What): Promise<void> => {
    const isNew = !keys.has(key)
    const known = keys.get(key) ?? { context: undefined, writing: 0, begun: 0 }
    keys.set(key, known)
    const mine = ++known.begun
    const beganAlone = known.writing++ === 0
    try {
      const before = known.context ?? (isNew ? undefined : await current(key))
      const after = await putOver(key, what, before)
      const hasOverlapped = !beganAlone || known.begun !== mine
      known.context = hasOverlapped ? undefined : after
    } catch (error) {
      // The put may have succeeded anyway.
      known.context = undefined
      throw error
    } finally {
      known.writing--
    }
  }

  const get = async (key: string): Promise<Found> => {
    const known = keys.get(key)
    const [begun, writing] = [known?.begun, known?.writing ?? 0]
    const { found, context } = await store.get(key)
    // The context is kept only if no put of the key has overlapped with this get.
    if (known === undefined) {
      if (!keys.has(key)) keys.set(key, { context, writing: 0, begun: 0 })
    } else if (writing === 0 && known.begun === begun) known.context = context
    return found
  }

  return { put, get }
}
