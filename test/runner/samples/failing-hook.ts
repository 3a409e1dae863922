import { after, test } from 'node:test'

after(() => Promise.reject(new Error('cannot clean up')))

test('passes', () => {})
