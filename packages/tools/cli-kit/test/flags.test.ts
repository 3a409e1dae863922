// Each row of the tables of options, through the flag that is made from it.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  HTTP_OPTIONS,
  LIMIT_OPTIONS,
  NODE_OPTIONS,
  type OptionTable,
  TUNING_OPTIONS
} from '@halley/model'
import { Command } from '../src/input/command.ts'
import { readFlags } from '../src/input/flags.ts'

const ALL: OptionTable = { ...NODE_OPTIONS, ...HTTP_OPTIONS, ...TUNING_OPTIONS, ...LIMIT_OPTIONS }

function parse(...args: string[]): object {
  const command = new Command().withFlags(ALL)
  command.exitOverride().configureOutput({ writeErr: () => {} })
  return readFlags(ALL, command.parse(args, { from: 'user' }).opts())
}

test('each flag sets its own option, and only within its bounds', () => {
  for (const [name, row] of Object.entries(ALL)) {
    const flag = row.flag.split(' ')[0] as string
    const sets = (value: unknown, ...args: string[]) =>
      // The placement is the only default that the parser fills in.
      assert.deepEqual(parse(flag, ...args), { placement: 'xor', [name]: value })
    if (row.type === 'switch') sets(true)
    else if (row.type === 'list') sets(['a', 'b', 'c'], 'a, b', flag, 'c')
    else if (row.type === 'duration') sets(90_000, '90s')
    else if (row.type === 'choice') for (const choice of row.choices) sets(choice, choice)
    else if (row.type !== 'number') sets('a', 'a')
    else {
      const [min, max] = row.range
      sets(min, min === 0 ? 'off' : String(min))
      sets(max, String(max))
      for (const wrong of [min - 1, max + 1, 1.5])
        assert.throws(() => parse(flag, String(wrong)), { code: 'commander.invalidArgument' }, flag)
    }
  }
})

test('only a duration that may be zero takes 0, however it is written', () => {
  for (const zero of ['0', '0s', '0 ms', '"0h"', 'Off']) {
    assert.deepEqual(parse('--outage-wait', zero), { placement: 'xor', outageMs: 0 })
    assert.throws(() => parse('--check-every', zero), { code: 'commander.invalidArgument' })
  }
  assert.deepEqual(parse('--outage-wait', '0.5s'), { placement: 'xor', outageMs: 500 })
})
