// The names of the options that each method of `node.classes` takes. Any other is refused: if a
// misspelt `dryRun` were ignored, the class would be deployed.

import type { OptionNames } from '@halley/basics/spelling'
import { OWNERSHIP, refuseUnknown } from '@halley/local-client'
import type { JoinOptions } from '../rooms/api.ts'
import type { RunsOptions } from '../workflows/listing.ts'
import type { ClassOptions, InstancesOptions, TryUpgradeOptions } from './api.ts'

const VERSION = { ...OWNERSHIP, code: true, percent: true } as const

const CALLER = {
  address: true,
  user: true,
  jwt: true,
  actAs: true,
  proof: true,
  isVisitor: true
} as const

const METHODS = {
  deploy: { ...VERSION, dryRun: true } satisfies OptionNames<ClassOptions>,
  tryUpgrade: { ...VERSION, limit: true, next: true } satisfies OptionNames<TryUpgradeOptions>,
  rollback: OWNERSHIP,
  pause: OWNERSHIP,
  resume: OWNERSHIP,
  hold: { ...OWNERSHIP, isRenewal: true },
  remove: { ...OWNERSHIP, force: true },
  instances: { next: true, outdated: true } satisfies OptionNames<InstancesOptions>,
  join: {
    ...CALLER,
    requestId: true,
    args: true,
    presence: true,
    replaces: true,
    waits: true,
    meter: true
  } satisfies OptionNames<JoinOptions>,
  runs: { state: true, limit: true, next: true } satisfies OptionNames<RunsOptions>
}

/** @throws HalleyError REQUEST_INVALID */
export function checkedOptions<Options extends object | undefined>(
  method: keyof typeof METHODS,
  options: Options
): Options {
  refuseUnknown(`classes.${method}`, options ?? {}, METHODS[method])
  return options
}
