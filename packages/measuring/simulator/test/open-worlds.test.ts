// The scripted open worlds keep their promises.
import { test } from 'node:test'
import { OPEN_WORLDS } from './open-worlds.ts'

for (const [promise, run] of Object.entries(OPEN_WORLDS)) test(promise, run)
