// Fuzzes dial-back, by which a node learns whether others can reach it. The fuzzer asks the node to
// dial it, and answers when the node asks.
import { DIAL_BACK_PROTOCOL } from '../../../../packages/dht/network/src/protocol.ts'
import { endpointOf } from '../../../../packages/dht/network/src/reach/own-networks.ts'
import { odd } from '../odd.ts'
import { addressOf } from '../peers.ts'
import type { Prepare } from '../session.ts'

export const dialBack: Prepare = async ({ place }, peers) => {
  let answers = 0
  await peers.answer('dial-back', DIAL_BACK_PROTOCOL, async (turn, wire) => {
    const { random, round } = turn
    const { port } = await wire.hear()
    turn.reached('question')
    // All peers give the same `isOpen` during a round. So the node acts as a relay in some rounds,
    // and looks for relays in the others.
    const answer = {
      at: `/ip4/${random.pick([place.host, place.hostOf(4)])}/tcp/${port}`,
      isOpen: round % 2 === 1
    }
    if (!place.isSealed) wire.say({ refusal: 'no' })
    // The first answer is not mutated. The node has no other yet, so it believes this one, and
    // looks for a relay.
    else if (answers++ === 0) wire.writePrefixed(Buffer.from(JSON.stringify(answer)))
    else wire.say(odd(random, random.chance(0.9) ? answer : { refusal: 'no' }))
    await wire.ended()
  })
  return {
    marks: ['question', 'open'],
    turns: 6,
    async talk(turn, node, number) {
      const { random } = turn
      // The node asks again when its address changes.
      if (number % 6 === 0) place.move()
      const host = await peers.borrow(turn)
      const wire = await peers.open(turn, node, DIAL_BACK_PROTOCOL, host)
      const { port } = endpointOf(addressOf(host))
      wire.say(place.isSealed ? odd(random, { port }) : random.pick([{ port }, {}, { port: null }]))
      const { isOpen } = await wire.hear()
      turn.reached(isOpen === undefined ? 'refusal' : isOpen ? 'open' : 'closed')
    }
  }
}
