// What a bundle gets for `Room` (room.ts), and the adapter that runs a room's hooks. It reaches the connections and sends broadcasts
// through a second collection of rows (model/src/rooms.ts). A bundle without a room keeps none of this code.
import {
  CONNECTIONS_TABLE,
  JOIN_METHOD,
  LEAVE_METHOD,
  LEAVING_TABLE,
  ROOM_LIMITS,
  SESSION_CHARACTERS
} from '@halley/model'

export const ROOM_IN_BUNDLE = `
function roomError(code, message) {
  return Object.assign(new Error(message), { code })
}

function roomRows(method, key, value) {
  const rows = globalThis.comet[Symbol.for('halley.room')]
  if (!rows) throw roomError('ROOMS_UNSUPPORTED', 'this node runs a version of Halley without rooms')
  return rows(method, key, value)
}

function shownConnection(stored) {
  if (stored === undefined) return undefined
  const { gateway, joinedAt, isListed, message, ...connection } = stored
  return connection
}

function connectionId(connection) {
  const id = typeof connection === 'string' ? connection : connection?.id
  if (typeof id !== 'string') throw new TypeError('a connection is named by itself or by its id')
  return id
}

function connectionIds(audience) {
  return audience === undefined ? undefined : Array.isArray(audience) ? audience.map(connectionId) : [connectionId(audience)]
}

// The event's own connection is kept beside its caller, because the variables of a class with a cache outlive the event.
const roomCallers = /* @__PURE__ */ new WeakMap()

const roomContext = {
  get connection() {
    return roomCallers.get(globalThis.comet.caller)
  },
  get size() {
    return roomRows('count')
  },
  connections() {
    const all = []
    for (let after; ; ) {
      const page = roomRows('list', { after, limit: 1000 })
      for (const { value } of page) all.push(shownConnection(value))
      if (page.length < 1000) return all
      after = page[999].key
    }
  },
  get(id) {
    return shownConnection(roomRows('get', '${CONNECTIONS_TABLE}' + connectionId(id).slice(0, 64)))
  },
  broadcast(name, value, options = {}) {
    if (typeof name !== 'string') throw new TypeError('broadcast() needs the name of the event, which is text')
    // What is meant for one connection must not go to all when that one is gone.
    const to = 'to' in options ? connectionIds(options.to ?? []) : undefined
    try {
      roomRows('put', '', { name, value, to, except: connectionIds(options.except ?? undefined) })
    } catch (error) {
      if (error.code === 'ROW_TOO_LARGE')
        throw roomError('VALUE_TOO_LARGE', 'the event ' + name.slice(0, 64) + ' takes more than ${ROOM_LIMITS.eventBytes} bytes')
      error.message = error.message.replace('the row.value', 'the event')
      throw error
    }
  },
  disconnect(connection, message) {
    const id = connectionId(connection).slice(0, 64)
    const stored = roomRows('get', '${CONNECTIONS_TABLE}' + id)
    if (stored === undefined) return false
    roomRows('delete', '${CONNECTIONS_TABLE}' + id)
    roomRows('put', '${LEAVING_TABLE}' + id, { ...stored, message })
    return true
  }
}

// Under its own name, it would make the bundler rename each class of an author that is called Room.
class HalleyRoom {
  get room() {
    return roomContext
  }
}

export { HalleyRoom as Room }

export function withRoom(Class, methods, adapt) {
  const own = Class.prototype
  const checks = methods.onJoin
  delete methods.onJoin
  delete methods.onLeave
  const { ordered = !own.onMerge, roomOptions = {} } = Class
  const { maxConnections = ${ROOM_LIMITS.connections}, presence = true, ...unknown } = roomOptions
  if (!ordered) throw new TypeError('a room is ordered, so its class cannot have an onMerge or ordered = false')
  if (!(Number.isInteger(maxConnections) && maxConnections >= 1 && maxConnections <= ${ROOM_LIMITS.connections}) || typeof presence !== 'boolean' || Object.keys(unknown).length > 0)
    throw new TypeError('roomOptions has maxConnections, from 1 to ${ROOM_LIMITS.connections}, and presence, true or false')
  const object = adapt(methods)
  const { onGet } = object
  const then = (result, next) => (result instanceof Promise ? result.then(next) : next(result))

  // Returns false if the join has to be repeated, because the earlier connection of its session is yet to leave.
  const join = (state, caller, id, args) => {
    if (roomRows('get', '${CONNECTIONS_TABLE}' + id) ?? roomRows('get', '${LEAVING_TABLE}' + id)) throw roomError('REQUEST_INVALID', 'this connection has joined already')
    const session = '${CONNECTIONS_TABLE}' + id.slice(0, ${SESSION_CHARACTERS})
    if (roomRows('list', { after: session, limit: 1 })[0]?.key.startsWith(session)) return false
    if (roomContext.size >= maxConnections) throw roomError('ROOM_FULL', 'the room has ' + maxConnections + ' connections, and takes no more')
    const { id: gateway, user, claims, address } = caller
    const stored = { id, gateway, joinedAt: Date.now(), isListed: presence, ...(user && { user }), ...(claims && { claims }), ...(address && { address }) }
    const connection = shownConnection(stored)
    const all = [connection, ...args]
    if (checks && (all.length < checks[1] || checks[3]?.(all) !== undefined))
      throw roomError('ARGUMENTS_INVALID', 'the arguments of the join do not fit onJoin(' + checks[0].join(', ') + ')')
    roomRows('put', '${CONNECTIONS_TABLE}' + id, stored)
    roomCallers.set(caller, connection)
    return then(own.onJoin?.apply(state, all), (info) => {
      if (info === false || info === null) throw roomError('REFUSED', 'the room has refused this client')
      if (info === state) throw new TypeError('onJoin has returned this, which would show the state to all who have joined')
      // The hook may have disconnected it.
      if (info !== undefined && info !== true && roomRows('get', '${CONNECTIONS_TABLE}' + id)) roomRows('put', '${CONNECTIONS_TABLE}' + id, { ...stored, info })
    })
  }

  const leave = (state, caller, id, reason) => {
    const joined = roomRows('get', '${CONNECTIONS_TABLE}' + id)
    const connection = shownConnection(joined ?? roomRows('get', '${LEAVING_TABLE}' + id))
    if (connection === undefined) return undefined
    roomRows('delete', (joined ? '${CONNECTIONS_TABLE}' : '${LEAVING_TABLE}') + id)
    if (connection.address) caller.address = connection.address
    actAs(caller, connection)
    return then(own.onLeave?.call(state, connection, joined ? reason : 'disconnected'), () => {})
  }

  const actAs = (caller, connection) => {
    roomCallers.set(caller, connection)
    if (caller.user !== undefined || connection.user === undefined) return
    caller.user = connection.user
    if (connection.claims) caller.claims = connection.claims
  }

  object.onGet = function (caller) {
    const { connection: terms, payload } = caller
    if (terms === undefined) return payload?.length === 0 && Array.isArray(payload) ? { ...onGet.call(this, caller), isRoom: true } : onGet.call(this, caller)
    delete caller.connection
    if (terms.event === 'join' && payload[0] === '${JOIN_METHOD}') return join(this, caller, terms.id, payload.slice(1))
    if (terms.event === 'leave' && payload[0] === '${LEAVE_METHOD}') return leave(this, caller, terms.id, payload[1])
    const stored = roomRows('get', '${CONNECTIONS_TABLE}' + terms.id)
    if (stored?.gateway !== caller.id || (caller.user ?? stored.user) !== stored.user)
      throw roomError('NOT_JOINED', 'this connection has left the room, or belongs to another user')
    actAs(caller, shownConnection(stored))
    return onGet.call(this, caller)
  }
  return object
}`
