// Tests a swarm so large that its objects split twice. It takes a minute, so it has a file of its
// own.
import { test } from 'node:test'
import { checkCrowdedSwarm } from './keepers.ts'

test('swarm object: 100,000 peers are shared by several objects, and none is missing', () =>
  checkCrowdedSwarm(4, 100_000, '/15/15'))
