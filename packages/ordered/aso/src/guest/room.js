// What a bundle gets for `Room` (../rooms/room.ts), and the adapter that runs a room's hooks. It
// reaches the connections and sends broadcasts through a second collection of rows
// (ordered/class-model/src/rooms.ts). A bundle without a room keeps none of this code.
//
// A connection's row is in CONNECTIONS_TABLE, or in LEAVING_TABLE between `disconnect` and its
// `onLeave`. A row with `graceMs` is "away": its client is gone, and its grace period is running. A
// put under the empty key is a broadcast. The node sends these calls for a connection:
//
//   join    [JOIN_METHOD, ...args]                 admits it
//   leave   [LEAVE_METHOD, reason, mayBeginGrace]  removes it, or marks it as away
//   emit    [JOIN_METHOD, ...args]                 checks that `onJoin` would still admit it
//   other   [method, ...args]                      an ordinary call, made as the connection's user
//
// The connections that one client opens in turn have ids with a common prefix, called its session.
// A room has at most one connection of each session. A join replaces the away connection of the
// same session, or else one of the same user. If the old and the new connection have the same user,
// `onLeave` gets the new one as `successor`.
//
// Besides what the author sees, a connection's row has these fields:
//
//   gateway    the client's node
//   isListed   whether other clients see the connection
//   message    the message that was given to `disconnect`
//   reason     why the connection is away
/** @import { AuthorClass, Description, Handlers, Signatures, State } from './types.js' */
import {
  CONNECTIONS_TABLE,
  JOIN_METHOD,
  LEAVE_METHOD,
  LEAVING_TABLE,
  NO_GATEWAY,
  ROOM_CONNECTIONS,
  ROOM_EVENT_BYTES,
  ROOM_GRACE_CONNECTIONS,
  ROOM_GRACE_MS,
  SESSION_CHARACTERS
} from './host.js'

/**
 * @typedef {Pick<Caller, 'user' | 'claims' | 'address'> & { id: string, info?: unknown }}
 *   Connection as the author sees it
 */
/**
 * @typedef {Connection & { gateway?: string, joinedAt: number, isListed: boolean, message?:
 *   unknown, graceMs?: number, reason?: unknown }} StoredConnection
 */
/**
 * @typedef {Caller & { connection?: { id: string, event?: 'join' | 'leave' | 'emit' } }} RoomCaller
 *   the node adds the connection of the event
 */

/**
 * @typedef {object} RoomRows what each method of the rows returns
 * @property {StoredConnection | undefined} get
 * @property {{ key: string, value: StoredConnection }[]} list
 * @property {number} count
 * @property {void} put
 * @property {void} delete
 */

/** @param {string} code @param {string} message */
function roomError(code, message) {
  return Object.assign(new Error(message), { code })
}

/**
 * @template {keyof RoomRows} Name
 * @param {Name} method
 * @param {unknown} [key]
 * @param {unknown} [value]
 */
function roomRows(method, key, value) {
  const rows = globalThis.comet[Symbol.for('halley.room')]
  return /** @type {RoomRows[Name]} */ (rows(method, key, value))
}

/** @param {StoredConnection} stored @returns {Connection} */
function shownConnection(stored) {
  const { gateway, joinedAt, isListed, message, graceMs, reason, ...connection } = stored
  return connection
}

/** @param {Connection | string | undefined} connection */
function connectionId(connection) {
  const id = typeof connection === 'string' ? connection : connection?.id
  if (typeof id !== 'string') throw new TypeError('a connection is named by itself or by its id')
  return id
}

/** @typedef {Connection | string | (Connection | string)[] | undefined} Audience */

/** @param {Audience} audience */
function connectionIds(audience) {
  if (audience === undefined) return undefined
  return Array.isArray(audience) ? audience.map(connectionId) : [connectionId(audience)]
}

/**
 * The connection of the current event, by the event's caller. A plain variable would not do: in a
 * class that uses a cache, variables outlive the event.
 * @type {WeakMap<object, Connection>}
 */
const roomCallers = /* @__PURE__ */ new WeakMap()

/** `this.room`. */
const roomContext = {
  get connection() {
    const { caller } = globalThis.comet
    return caller && roomCallers.get(caller)
  },
  get size() {
    return roomRows('count')
  },
  connections() {
    const all = []
    for (let after = /** @type {string | undefined} */ (undefined); ;) {
      const page = roomRows('list', { after, limit: 1000 })
      for (const { value } of page) all.push(shownConnection(value))
      if (page.length < 1000) return all
      after = page[999].key
    }
  },
  /** @param {Connection | string} id */
  get(id) {
    const stored = roomRows('get', CONNECTIONS_TABLE + connectionId(id).slice(0, 64))
    return stored && shownConnection(stored)
  },
  /**
   * @param {unknown} name
   * @param {unknown} value
   * @param {{ to?: Audience, except?: Audience }} options
   */
  broadcast(name, value, options = {}) {
    if (typeof name !== 'string')
      throw new TypeError('broadcast() needs the name of the event, which is text')
    const known = { __proto__: null, to: true, except: true }
    globalThis.comet[Symbol.for('halley.checkOptions')]?.('broadcast()', options, known)
    // `to: undefined` reaches nobody. An event for one connection must not go to all just because
    // that connection is gone.
    const to = 'to' in options ? connectionIds(options.to ?? []) : undefined
    try {
      roomRows('put', '', { name, value, to, except: connectionIds(options.except ?? undefined) })
    } catch (thrown) {
      const error = /** @type {Error} */ (thrown)
      if (error.code === 'ROW_TOO_LARGE')
        throw roomError(
          'VALUE_TOO_LARGE',
          `the event ${name.slice(0, 64)} takes more than ${ROOM_EVENT_BYTES} bytes`
        )
      error.message = error.message.replace('the row.value', 'the event')
      throw error
    }
  },
  /** @param {Connection | string} connection @param {unknown} message */
  disconnect(connection, message) {
    const id = connectionId(connection).slice(0, 64)
    const stored = roomRows('get', CONNECTIONS_TABLE + id)
    if (stored === undefined) return false
    roomRows('delete', CONNECTIONS_TABLE + id)
    roomRows('put', LEAVING_TABLE + id, { ...stored, message })
    return true
  }
}

// If this class were named Room, the bundler would rename each author's class that has that name.
class HalleyRoom {
  get room() {
    return roomContext
  }
}

export { HalleyRoom as Room }

/** @param {AuthorClass} Class */
function roomOptionsOf({ prototype, ordered = !prototype.onMerge, roomOptions = {} }) {
  const allowed = roomOptions.graceMs ? ROOM_GRACE_CONNECTIONS : ROOM_CONNECTIONS
  const { maxConnections = allowed, presence = true, graceMs = 0, ...unknown } = roomOptions
  if (!ordered)
    throw new TypeError('a room is ordered, so its class cannot have an onMerge or ordered = false')
  /** @param {number} value @param {number} least @param {number} most */
  const isWithin = (value, least, most) =>
    Number.isInteger(value) && value >= least && value <= most
  const isInRange = isWithin(maxConnections, 1, allowed) && isWithin(graceMs, 0, ROOM_GRACE_MS)
  if (!isInRange || typeof presence !== 'boolean' || Object.keys(unknown).length > 0)
    throw new TypeError(
      `roomOptions has maxConnections, from 1 to ${ROOM_CONNECTIONS} (${ROOM_GRACE_CONNECTIONS} with a grace period); presence, true or false; and graceMs, from 0 to ${ROOM_GRACE_MS}`
    )
  return { maxConnections, presence, graceMs }
}

/** The connection of this user whose client is away. @param {string} user */
function awayConnectionOf(user) {
  const all = roomRows('list', { limit: ROOM_GRACE_CONNECTIONS })
  return all.find(({ value }) => value.graceMs !== undefined && value.user === user)?.value
}

/** A text by which two `info` values can be compared. @param {unknown} info */
function textOf(info) {
  return JSON.stringify(info, (_, value) =>
    value instanceof Map || value instanceof Set
      ? [...value]
      : typeof value === 'bigint'
        ? `${value}`
        : value
  )
}

/**
 * Makes a call through a connection count as a call by the user who joined with it.
 * @param {Caller} caller
 * @param {Connection} connection
 */
function actAsConnection(caller, connection) {
  roomCallers.set(caller, connection)
  if (caller.user !== undefined || connection.user === undefined) return
  caller.user = connection.user
  if (connection.claims) caller.claims = connection.claims
}

/**
 * Replaces the user, claims and address of the caller. A join that replaces an away connection
 * needs this, because its one event runs `onLeave` for the old connection and `onJoin` for the new.
 * @param {Caller} caller
 * @param {Omit<Connection, 'id'>} connection
 */
function actAsUser(caller, connection) {
  for (const name of /** @type {const} */ (['user', 'claims', 'address']))
    if (connection[name] === undefined) delete caller[name]
    else Object.assign(caller, { [name]: connection[name] })
}

/**
 * Wraps each value that onJoin returns, and turns undefined into null, which refuses the client
 * (../classes/joins.ts).
 * @param {unknown} value
 * @returns {unknown}
 */
export const joinVerdict = (value) =>
  value instanceof Promise ? value.then(joinVerdict) : (value ?? null)

/**
 * Returns the object that nodes run for a room: that of the class, with an `onGet` that also
 * handles the calls listed at the top.
 * @param {AuthorClass} Class
 * @param {Signatures} methods
 * @param {(methods: Signatures) => Handlers} adapt
 */
export function withRoom(Class, methods, adapt) {
  const own = Class.prototype
  const signature = methods.onJoin
  delete methods.onJoin
  delete methods.onLeave
  const { maxConnections, presence, graceMs } = roomOptionsOf(Class)
  const object = adapt(methods)
  const { onGet } = object
  /** @param {unknown} result @param {(result: unknown) => unknown} next */
  const then = (result, next) => (result instanceof Promise ? result.then(next) : next(result))

  /**
   * Runs `onJoin`, and stores its result as the connection's `info`. Throws if the hook refuses.
   * The result is true if the room has a grace period, and otherwise undefined.
   * @param {State} state
   * @param {StoredConnection} stored
   * @param {unknown[]} args
   */
  const admit = (state, stored, args) =>
    then(own.onJoin?.apply(state, args), (info) => {
      if (info === false) throw roomError('REFUSED', 'the room has refused this client')
      if (info !== undefined && !info)
        throw roomError(
          'REFUSED',
          'the room has refused this client, because onJoin returned a falsy value; true or an object admits'
        )
      if (info === state)
        throw new TypeError(
          'onJoin has returned this, which would show the state to all who have joined'
        )
      // The hook may have disconnected it.
      if (info !== undefined && info !== true && roomRows('get', CONNECTIONS_TABLE + stored.id))
        roomRows('put', CONNECTIONS_TABLE + stored.id, { ...stored, info })
      return graceMs > 0 || undefined
    })

  /**
   * Adds a connection. Returns false if the join has to be repeated, because the earlier connection
   * of its session has yet to leave. Otherwise returns the result of `admit`. An away connection
   * that this one replaces leaves in the same event, so it stays if `onJoin` refuses.
   * @param {State} state
   * @param {Caller} caller
   * @param {string} id
   * @param {unknown[]} args
   */
  const join = (state, caller, id, args) => {
    if (roomRows('get', CONNECTIONS_TABLE + id) ?? roomRows('get', LEAVING_TABLE + id))
      throw roomError('REQUEST_INVALID', 'this connection has joined already')
    const { id: gateway, user, claims, address } = caller
    const session = CONNECTIONS_TABLE + id.slice(0, SESSION_CHARACTERS)
    // The rows are sorted by id, so the first one after the session's prefix is the session's
    // connection, if it has one.
    const [first] = roomRows('list', { after: session, limit: 1 })
    const ofSession = first?.key.startsWith(session) ? first.value : undefined
    if (ofSession && ofSession.graceMs === undefined) return false
    const away = ofSession ?? (graceMs > 0 && user ? awayConnectionOf(user) : undefined)
    if (roomContext.size - (away ? 1 : 0) >= maxConnections)
      throw roomError('ROOM_FULL', `the room has ${maxConnections} connections, and takes no more`)
    const stored = {
      id,
      gateway,
      joinedAt: Date.now(),
      isListed: presence,
      ...(user && { user }),
      ...(claims && { claims }),
      ...(address && { address })
    }
    const connection = shownConnection(stored)
    const all = [connection, ...args]
    // A signature is [parameters, fewest arguments, most arguments, check], and its check returns
    // undefined if the types fit (class.js).
    if (signature && (all.length < signature[1] || signature[3]?.(all) !== undefined))
      throw roomError(
        'ARGUMENTS_INVALID',
        `the arguments of the join do not fit onJoin(${signature[0].join(', ')})`
      )
    const successor = away?.user === user ? shownConnection(stored) : undefined
    const joiner = { user, claims, address }
    if (away) actAsUser(caller, away)
    return then(away && leave(state, caller, away.id, 'lost', successor), () => {
      if (away) actAsUser(caller, joiner)
      roomRows('put', CONNECTIONS_TABLE + id, stored)
      roomCallers.set(caller, connection)
      return admit(state, stored, all)
    })
  }

  /**
   * Removes a connection, if it still exists, and runs `onLeave`.
   * @param {State} state
   * @param {Caller} caller
   * @param {string} id
   * @param {unknown} reason
   * @param {Connection} [successor]
   */
  const leave = (state, caller, id, reason, successor) => {
    const joined = roomRows('get', CONNECTIONS_TABLE + id)
    const stored = joined ?? roomRows('get', LEAVING_TABLE + id)
    if (stored === undefined) return undefined
    const connection = shownConnection(stored)
    roomRows('delete', (joined ? CONNECTIONS_TABLE : LEAVING_TABLE) + id)
    if (connection.address) caller.address = connection.address
    actAsConnection(caller, connection)
    // An away connection keeps the reason with which its grace period began.
    const why = joined ? (joined.reason ?? reason) : 'disconnected'
    return then(own.onLeave?.call(state, connection, why, successor), () => {})
  }

  /**
   * Checks that a joined client would still be admitted. Runs `onLeave` and `onJoin` as for a
   * reconnect, and throws unless the client is admitted with the same `info`. The node discards all
   * changes.
   * @param {State} state
   * @param {Caller} caller
   * @param {StoredConnection} stored
   * @param {unknown[]} args
   */
  const check = (state, caller, { info, ...stored }, args) => {
    // With a grace period, the class's `onLeave` may move data from the old connection's id to the
    // successor's. So the two ids have to differ. The old id, reversed, serves as the new one.
    const next = graceMs > 0 ? { ...stored, id: [...stored.id].reverse().join('') } : stored
    const connection = shownConnection(next)
    Object.assign(caller, { watching: true })
    return then(
      leave(state, caller, stored.id, 'lost', graceMs > 0 ? connection : undefined),
      () => {
        roomRows('put', CONNECTIONS_TABLE + next.id, next)
        roomCallers.set(caller, connection)
        return then(admit(state, next, [connection, ...args]), () => {
          const admitted = roomRows('get', CONNECTIONS_TABLE + next.id)
          if (!admitted || textOf(admitted.info) !== textOf(info))
            throw roomError(
              'NOT_JOINED',
              'a check of the connection has given other info than its join'
            )
        })
      }
    )
  }

  /**
   * Begins the grace period of a connection that has not left on purpose. Returns whether it has
   * one.
   * @param {string} id
   * @param {unknown} reason
   */
  const beginGrace = (id, reason) => {
    const stored =
      graceMs > 0 && reason !== 'left' ? roomRows('get', CONNECTIONS_TABLE + id) : undefined
    if (stored && stored.graceMs === undefined)
      roomRows('put', CONNECTIONS_TABLE + id, { ...stored, gateway: NO_GATEWAY, graceMs, reason })
    return stored !== undefined
  }

  object.onGet = function (/** @type {RoomCaller & { payload: unknown[] }} */ caller) {
    const { connection: terms, payload } = caller
    // A get without a connection goes to the class. The empty call `[]` asks for its description
    // (class.js), which gains the marks of a room.
    if (terms === undefined)
      return payload?.length === 0 && Array.isArray(payload)
        ? {
            .../** @type {Description} */ (onGet.call(this, caller)),
            isRoom: true,
            ...(graceMs > 0 && { hasGrace: true })
          }
        : onGet.call(this, caller)
    delete caller.connection
    if (terms.event === 'join' && payload[0] === JOIN_METHOD)
      return join(this, caller, terms.id, payload.slice(1))
    if (terms.event === 'leave' && payload[0] === LEAVE_METHOD)
      return payload[2] && beginGrace(terms.id, payload[1])
        ? undefined
        : leave(this, caller, terms.id, payload[1])
    const stored = roomRows('get', CONNECTIONS_TABLE + terms.id)
    // A connection may be used only through the node at which it has joined, and by no other user.
    if (!stored || stored.gateway !== caller.id || (caller.user ?? stored.user) !== stored.user)
      throw roomError('NOT_JOINED', 'this connection has left the room, or belongs to another user')
    if (terms.event === 'emit' && payload[0] === JOIN_METHOD)
      return check(this, caller, stored, payload.slice(1))
    actAsConnection(caller, shownConnection(stored))
    return onGet.call(this, caller)
  }
  return object
}
