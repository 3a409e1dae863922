// `node.room`: connects the generic handle of a room (ordered/aso/src/rooms/handle.ts) to this
// node, which opens its connections.

import { recoveryPauseMs } from '@halley/aso/recovery'
import { type RoomHandle, type RoomTransport, roomHandle } from '@halley/aso/room'
import { checkOptions, HalleyError } from '@halley/local-client'
import type { Value } from '@halley/model'
import { backoffMs } from '@halley/model/retries'
import type { Classes } from '../classes/api.ts'
import { objectOf } from '../classes/object.ts'
import type { NodeRoomOptions, RoomCommands } from './api.ts'
import { encodePresence } from './connection.ts'
import type { RoomParts } from './parts.ts'

type HandleParts = Pick<RoomCommands, 'join'> &
  Pick<RoomParts, 'sleep' | 'stopping'> &
  Pick<RoomTransport, 'during'>

export function roomOf<T>(
  { join, sleep, stopping, during }: HandleParts,
  name: string,
  id: string,
  given: NodeRoomOptions<T>
): RoomHandle<T> {
  checkOptions('room', given)
  const { presence, keepTrying, args = [] as never, ...caller } = given
  let latest: string | undefined
  const transport: RoomTransport = {
    HalleyError,
    ...(during && { during }),
    check: (value) => void encodePresence(value as Value),
    join: (value, hear, _dropCalls, waits) => {
      const options = {
        ...caller,
        args: args as Value[],
        presence: value as Value,
        replaces: latest,
        waits
      }
      const connection = join(name, id, options, hear)
      latest = connection.id
      const call: Classes['call'] = (_name, _id, ...rest) => connection.call(...rest)
      // `objectOf` keeps the calls in order.
      const object = objectOf({ call } as Classes, name, id)
      return {
        setPresence: (next) => connection.setPresence(next as Value),
        call: (method, given) =>
          (object[method] as (...all: unknown[]) => Promise<unknown>)(...given),
        emit: (method, given) => void connection.emit(method, given as Value[]),
        leave: () => connection.leave()
      }
    },
    backOff: async (failures, { reason, error }) => {
      // If the JWT has expired, the handle gives up: the program has no other to join with.
      if (reason === 'expired' && error !== undefined) return false
      await sleep(
        reason === 'refused'
          ? recoveryPauseMs(error ?? {}, failures)
          : backoffMs(failures, 100, 2_000)
      )
      return !stopping.aborted
    }
  }
  return roomHandle(transport, { presence, keepTrying })
}
