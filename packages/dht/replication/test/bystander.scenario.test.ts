// Tests that a node which is no home of a key reads its own disk for a get only if it may hold a
// copy. The notation of the traces is in scenario.ts.
import { it } from 'node:test'
import { type Layer, scenario } from './scenario.ts'

/**
 * Adds the inputs `indexed`, which ends the scan of an empty index, and `get TURN KEY`. `read` is
 * that of a coordinator.
 */
const withGets: Layer =
  (core, { now }) =>
  (input, next) => {
    const [verb, turn, key = ''] = input.split(' ')
    if (verb === 'indexed')
      return core.background(now()).take({ type: 'storage.indexed', entries: [], last: true })
    if (verb !== 'get') return next()
    return core.read(
      Number(turn),
      key,
      { everyone: false, maybeNew: false, narrow: true, mayDecline: true },
      now()
    )
  }

const play = (text: string): void => scenario(text, {}, withGets)

it('a node that is no home, and holds nothing there, does not ask its disk', () => {
  play(`
    > indexed
    > located k BCDA
    > get 1 k
      to B: read 1 k
      to C: read 2 k
  `)
})

it('it does while it has not read its index', () => {
  play(`
    > located k BCDA
    > get 1 k
      load k
  `)
})

it('it does if it has stored a copy', () => {
  play(`
    > indexed
    > located k BCDA
    > from B write 7 k {b1} b1=x
      load k
    > loaded k {}
      store 0: k {b1} b1=x
    > written 0
      to B: stored 7
    > get 1 k
      load k
  `)
})

it('a home always does, and so does a coordinator', () => {
  for (const [list, read] of [
    ['BCAD', 'get'],
    ['BCDA', 'read']
  ])
    play(`
      > indexed
      > located k ${list}
      > ${read} 1 k
        load k
    `)
})
