// The part of `halley inspect` that lists the clients that have joined an instance's room.

import { columns, getJson, grouped, printableLine, shortId, type Target, unless } from '@halley/cli-kit'
import { isClassName } from '@halley/model'
import type { ConnectionsPage } from 'halley'

/** Errors that only mean that there is nothing to show: the key is no room, the node has no rooms, or the caller may inspect but not see users. */
const NOT_SHOWN = [
  ...['CLASS_UNKNOWN', 'KEY_INVALID', 'NOT_A_ROOM', 'NOT_A_HOME'],
  ...['ROOMS_UNSUPPORTED', 'ROUTE_UNKNOWN', 'RIGHT_MISSING', 'ADMIN_ONLY']
]

/** A value is cut off after this many characters. `--json` has all of it. */
const VALUE_CHARACTERS = 60

/** Undefined if there are none to show. @throws CliError as `ask` */
export async function connectionsOf(target: Target, key: string): Promise<ConnectionsPage | undefined> {
  const [, name = '', id = ''] = /^([^/]+)\/(.+)$/s.exec(key) ?? []
  if (!isClassName(name)) return undefined
  const path = `/v1/rooms/${name}/${encodeURIComponent(id)}`
  const page = await getJson<ConnectionsPage>(target, path).catch(unless(...NOT_SHOWN))
  return page?.count === 0 ? undefined : page
}

export function showConnections({ count, connections }: ConnectionsPage): string[] {
  const more = count > connections.length ? `, of which these are the first ${connections.length}` : ''
  const rows = connections.map(({ id, user, address, gateway, joinedAt, info, presence }) => {
    const joined = new Date(joinedAt).toISOString()
    const cells = [id, user ?? '-', address ?? '-', shortId(gateway), joined, brief(info), brief(presence)]
    return cells.map(printableLine)
  })
  return [
    `connections: ${grouped(count)}${more}`,
    columns([['id', 'user', 'address', 'gateway', 'joined', 'info', 'presence'], ...rows])
  ]
}

function brief(value: unknown): string {
  const characters = [...(JSON.stringify(value) ?? '-')]
  return characters.slice(0, VALUE_CHARACTERS).join('') + (characters.length > VALUE_CHARACTERS ? '…' : '')
}
