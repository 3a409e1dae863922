// Runs trials in a process into which preload.c is loaded.
// Usage: node preloaded-disk.ts WORKLOAD|'a backup' LASTS
import { readFileSync, writeFileSync } from 'node:fs'
import { constants } from 'node:os'
import { openLmdbStorage } from '../../src/open.ts'
import { type Disk, type Fault, faultsThatLast, sweep, sweepBackup, WORKLOADS } from './trials.ts'

// The layout of `plan` in preload.c.
const PLAN_BYTES = 64
const HIT_AT = 24
const LASTS = ['once', 'file', 'disk']

const planFile = process.env.FAULT_PLAN as string

function setPlan(numbers: readonly number[]): void {
  const plan = new Int32Array(PLAN_BYTES / 4)
  plan.set(numbers)
  writeFileSync(planFile, plan, { flag: 'r+' })
}

const disk: Disk = {
  open: (folder) => openLmdbStorage({ folder }),
  fail: (call, { error, isShort, arrives, lasts }) =>
    setPlan([constants.errno[error], call, Number(isShort), Number(arrives), LASTS.indexOf(lasts)]),
  hit: () => readFileSync(planFile).toString('latin1', HIT_AT).replaceAll('\0', '') || undefined,
  heal: () => setPlan([])
}

const [name, lasts] = process.argv.slice(2)
const faults = faultsThatLast(lasts as Fault['lasts'])
if (name === 'a backup') await sweepBackup(disk, faults)
else await sweep(disk, WORKLOADS[name as keyof typeof WORKLOADS], faults)
console.log('passed')
