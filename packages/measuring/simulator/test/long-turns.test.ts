// The driver lets the Raft groups send and write only at the end of a turn of the event loop. In
// the simulator, each input is normally a turn of its own. Here turns take milliseconds, so they
// have many inputs, and crashes and pauses strike in the middle of them.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@halley/basics'
import { Node } from '@halley/node/cores'
import { failure, report } from '../src/cli/report.ts'
import { runSeed } from '../src/run/run.ts'
import type { Build } from '../src/world/host.ts'

const SEEDS = Number(process.env.SEEDS ?? 12)
const LONGEST_TURN_MS = 5

/** @param onTurn is told how many inputs each turn had */
function withLongTurns(onTurn: (inputs: number) => void): Build {
  return (init) => {
    const node = new Node(init)
    const [step, deadline] = [node.step.bind(node), node.deadline.bind(node)]
    const prng = createPrng(`turns of ${init.self}, ${init.boot}`)
    let turn: { readonly at: number; readonly reason: string; inputs: number } | undefined
    node.step = (input, now, wall) => {
      turn ??= {
        at: now + 1 + prng.below(LONGEST_TURN_MS),
        reason: 'the end of the turn',
        inputs: 0
      }
      turn.inputs++
      if (input.type !== 'time.reached') return step(input, now, wall, true)
      onTurn(turn.inputs)
      turn = undefined
      return step(input, now, wall)
    }
    node.deadline = () => turn ?? deadline()
    return node
  }
}

function assertPassing(seeds: number): void {
  let longest = 0
  const build = withLongTurns((inputs) => {
    longest = Math.max(longest, inputs)
  })
  for (let seed = 1; seed <= seeds; seed++) {
    const result = runSeed(`ordered-${seed}`, {}, build)
    assert.equal(result.violations.length, 0, failure(report(result), true))
  }
  assert.ok(longest >= 20, `${longest}`)
}

test('ordered objects pass all checks when a turn has many inputs', () => assertPassing(4))

test('they also do with further seeds [release]', () => assertPassing(SEEDS))
