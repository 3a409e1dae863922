// The list of the checkers for simulated runs with always-writable objects. Each reads the trace of
// a run (story.ts) and tests one of Halley's guarantees.
import type { Plan } from '../plan/plan.ts'
import type { TraceEvent } from '../world/trace.ts'
import { acknowledged } from './acknowledged.ts'
import { answers, available, genuine } from './answers.ts'
import { budgets } from './budgets.ts'
import { buried } from './buried.ts'
import { bystanders } from './bystanders.ts'
import { causality } from './causality.ts'
import { conflicts } from './conflicts.ts'
import { convergence, healing, merged, single } from './convergence.ts'
import { counted, increments } from './counted.ts'
import { creation, creator } from './creation.ts'
import { dots } from './dots.ts'
import { durability } from './durability.ts'
import { expiry } from './expiry.ts'
import { fresh } from './fresh.ts'
import { growth } from './growth.ts'
import { hints } from './hints.ts'
import { late } from './late.ts'
import { leases } from './leases.ts'
import { leftovers } from './leftovers.ts'
import { once } from './once.ts'
import { parts } from './parts.ts'
import { permission } from './permission.ts'
import { proofs } from './proofs.ts'
import { refusals } from './refusals.ts'
import { replacing } from './replacing.ts'
import { residue } from './residue.ts'
import { ring } from './ring.ts'
import { full, room } from './room.ts'
import { serial } from './serial.ts'
import { checked, withCopy } from './shortcuts.ts'
import { shrinking } from './shrinking.ts'
import { type Checker, readStory, type Violation } from './story.ts'
import { strict } from './strict.ts'
import { timers } from './timers.ts'
import { traffic } from './traffic.ts'
import { progress, unbroken } from './unbroken.ts'
import { prompt, watched } from './watched.ts'

const CHECKERS: readonly Checker[] = [
  unbroken,
  answers,
  available,
  genuine,
  durability,
  dots,
  growth,
  fresh,
  strict,
  causality,
  serial,
  counted,
  increments,
  conflicts,
  once,
  replacing,
  creation,
  creator,
  proofs,
  checked,
  withCopy,
  budgets,
  room,
  full,
  permission,
  late,
  single,
  refusals,
  acknowledged,
  buried,
  bystanders,
  parts,
  expiry,
  shrinking,
  convergence,
  healing,
  merged,
  timers,
  hints,
  leftovers,
  leases,
  residue,
  ring,
  progress,
  watched,
  prompt,
  traffic
]

export function violations(events: readonly TraceEvent[], plan: Plan): Violation[] {
  const story = readStory(events)
  return CHECKERS.flatMap((checker) => [...checker(story, plan)])
}
