// Scenarios of an origin on top of the replication core. The notation is that of
// dht/replication/test/scenario.ts, with these inputs added:
//
//   > request 1 get k         a client's request
//   > coordinated 1 ok        this node has served it
//   > permit 1 B 7            turn 1 asks B for permission for its request 7; `client 5`: this
//                             node's own request 5
//
// A `put` has code, `plain` is the put of a plain value with a context, and `source` is a get of
// the source. The added effects:
//
//     coordinate 5: get k     this node serves it; `directly`: although it is not the coordinator
//     to B: request 1 put k   it is forwarded as RPC 1; `knows {b1}`: with this node's versions
//     to B: confirm 1 for 7   RPC 1 asks for permission for B's request 7. As an input, the same
//                             message is `from B confirm 1 7`
//     answer 5: ok {}         the response to the client
//
// A coordinator gets a ping after 250 ms, and counts as silent 1,000 ms later. Otherwise it has
// 6,000 ms (`coordinatorTimeoutMs`), and the whole request has 8,000 ms (`requestTimeoutMs`).
//
// If a scenario does not load a copy, the origin sends none with its request. That keeps those
// about other things short.
import type { ClientRequest, Message } from '@halley/model'
import { REPLICATION_DEFAULTS, type ReplicationOptions } from '@halley/replication'
import {
  messageOf,
  scenario as play,
  responseOf,
  showMessage,
  showResponse
} from '../../replication/test/scenario.ts'
import { BROKEN, local } from '../../replication/test/words.ts'
import { KeyTraits } from '../src/request/key-traits.ts'
import { Origin } from '../src/request/origin.ts'
import { answerPermission, type Requester, requestPermission } from '../src/request/permission.ts'

export function scenario(text: string, options: Partial<ReplicationOptions> = {}): void {
  play(text, options, (replication, { now, say }) => {
    // Only the scenarios that show it send the origin's copy along with a request.
    if (!text.includes('load k'))
      replication.shared.replica.read = (_, { refused }) => refused(BROKEN)
    const link = {
      options: { ...REPLICATION_DEFAULTS, ...options },
      replication,
      now,
      permits: (client: number) => origin.permits(client, 'A'),
      send: (to: string, message: Message) => say(`to ${to}: ${showMessage(message)}`)
    }
    const origin: Origin = new Origin({
      ...link,
      self: 'A',
      boot: 0,
      traits: new KeyTraits(),
      limits: 'usual',
      took: () => {},
      broken: (message) => say(`broken: ${message}`),
      serve: (id, { op, key }, _, isRestricted) =>
        say(`coordinate ${id}: ${op} ${key}${isRestricted ? ' directly' : ''}`),
      answer: (id, response) => say(`answer ${id}: ${showResponse(response)}`)
    })
    return (input, next) => {
      const [verb, first = '', second = '', ...rest] = input.split(' ')
      const id = Number(first)
      switch (verb) {
        case 'request':
          return origin.start(id, requestOf(second, rest), { id: 'A' })
        case 'coordinated':
          return origin.answered(id, 'A', responseOf(second))
        case 'permit':
          return requestPermission(link, requesterOf(second, rest), (granted) =>
            say(`permitted ${id}: ${granted ? 'yes' : 'no'}`)
          )
        case 'from': {
          const message = messageOf(second, rest)
          return message.type === 'confirm' ? answerPermission(link, first, message) : next()
        }
        case 'at':
          origin.tick(now())
          return next()
        case 'load?':
          return `${origin.size} routes, ${next()}`
        default:
          return next()
      }
    }
  })
}

function requestOf(op: string, [key = '']: string[]): ClientRequest {
  if (op === 'source') return { op: 'get', key, source: true }
  if (op === 'plain') return { op: 'put', key, value: local(key), context: {} }
  return op === 'put' ? { op, key, code: key } : { op: op as 'get', key }
}

// `client 5`, `B 7`
function requesterOf(who: string, [id]: string[]): Requester {
  return who === 'client' ? { client: Number(id) } : { peer: who, rpc: Number(id) }
}
