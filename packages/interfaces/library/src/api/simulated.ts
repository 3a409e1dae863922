// The parts of a node's interface that the test network (packages/measuring/testing) builds on its
// simulated cores, as running-node.ts does on real ones.

export { exportOne, importAlwaysWritable, setAsideOf } from '@halley/backups'
export { ClassActivity, releasesOf } from '@halley/classes'
export { Counters, checked, checkedAsync, exportPage, pageQuery } from '@halley/local-client'
export { Validators } from '@halley/node/handlers'
export type { HealthClock } from '@halley/node/health'
export { Copies, Health, OperatorRequests } from '@halley/node/health'
export { isSigned } from '@halley/node/signatures'
export { checkKeysOptions } from './keys-options.ts'
export { listed } from './listed-key.ts'
export { type Operating, operating } from './operating.ts'
export { ownedEntries } from './owned.ts'
export { type Findings, findingsOf, programIn, withWarnings } from './warnings.ts'
