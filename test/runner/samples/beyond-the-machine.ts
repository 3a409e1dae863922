import { test } from 'node:test'

test('needs a feature', (t) => t.skip('this machine has no such feature'))
test('needs nothing', () => {})
