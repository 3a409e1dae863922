import { spawn } from 'node:child_process'
import { test } from 'node:test'

test('leaves a process that holds its output', () => {
  spawn(process.execPath, ['-e', 'setTimeout(() => {}, 600_000)'], { stdio: 'inherit' }).unref()
})
