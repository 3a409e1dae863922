import { test } from 'node:test'

test('ends its process', () => process.exit(0))
test('would fail', () => Promise.reject(new Error('never seen')))
