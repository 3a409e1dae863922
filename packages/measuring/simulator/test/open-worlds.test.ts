// Runs the scripted worlds of open-worlds.ts without planted faults. None may throw.
import { test } from 'node:test'
import { OPEN_WORLDS } from './open-worlds.ts'

for (const [promise, run] of Object.entries(OPEN_WORLDS)) test(promise, run)
