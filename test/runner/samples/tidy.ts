import { test } from 'node:test'
import { assertNoTraces } from './traces.ts'

test('sees nothing of a later file', assertNoTraces)
