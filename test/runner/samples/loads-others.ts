import assert from 'node:assert/strict'
import { test } from 'node:test'
import { loadAsSuite } from '../file-suite.ts'
import { hooked as order } from './traces.ts'

const declareSuite = await loadAsSuite('test/runner/samples/hooked.ts', () =>
  order.push('prepared')
)

test('comes first', () => void order.push('first'))
declareSuite()
test('comes last', () => assert.deepEqual(order, ['first', 'prepared', 'hook', 'other']))
