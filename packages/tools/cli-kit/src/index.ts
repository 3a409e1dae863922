// @halley/cli-kit: what commands are made of. It reads arguments, settings and files, asks a node's gateway, and prints to the terminal.
export { CliError, hasCode, reworded, unless } from './errors.ts'
export {
  type ApiRequest,
  ask,
  type Condition,
  conditionQuery,
  download,
  getJson,
  isMisaddressed,
  isTimeout,
  jsonParameter,
  objectPath,
  postJson,
  type Query,
  type Reply,
  type Target,
  withQuery
} from './gateway/ask.ts'
export {
  type ClassList,
  checkComplete,
  classPath,
  indexNames,
  instancePages,
  isFromMethod,
  LISTING_MS,
  latestVersion,
  methodArguments,
  methodRows,
  nameOfFile,
  reportMissing,
  showClass,
  showIndexes,
  showKind,
  showLogged,
  showVersion,
  showWarnings,
  warnOfStall,
  withStall
} from './gateway/classes.ts'
export { failoverOf, firstNode, oneNode } from './gateway/failover.ts'
export { askObject, askUntilAnswered, keyPages, pagesOf } from './gateway/objects.ts'
export { checkOwner, mayChange, OWNER_FILE } from './gateway/owner.ts'
export { isTransient, Retries, resumable } from './gateway/retries.ts'
export {
  checkContext,
  classArgument,
  collectValues,
  durationArgument,
  eachArgument,
  type HostPort,
  hostPortArgument,
  integerArgument,
  jsonArgument,
  keyArgument,
  keysArgument,
  type OptionValue,
  originsArgument,
  pinArgument,
  proxiesArgument,
  type QuorumArguments,
  quorumFault,
  refuseFileAsKey,
  tokenArgument
} from './input/arguments.ts'
export {
  Command,
  DEFAULT_NODE,
  type NodeOptions,
  type NodesOptions,
  nodesOf,
  type ObjectOptions
} from './input/command.ts'
export { readCode, readSecret, readText } from './input/files.ts'
export {
  asTyped,
  definedOnly,
  millisArgument,
  readFlags,
  readLimits
} from './input/flags.ts'
export { isNotText, linesOf, textOf } from './input/lines.ts'
export {
  bytesOf,
  inputName,
  invalidInput,
  isStandardOutput,
  isStream,
  resolveLinks,
  unwritable
} from './input/streams.ts'
export { exactJson, typedValue } from './input/typed-value.ts'
export { readWebhooks, webhooksOption } from './input/webhooks.ts'
export { explain } from './output/explain.ts'
export {
  aligned,
  columns,
  grouped,
  joinPresent,
  nearestLimit,
  plural,
  printable,
  printableLine,
  quoted,
  shortId,
  showUsage,
  versionRow,
  wrapped
} from './output/print.ts'
export { outputDrained, printWarning, processTerminal, type Terminal } from './output/terminal.ts'
export { parseSettings } from './settings/parse.ts'
export { nodeSettingsOption, settingsSchema, withSettings } from './settings/settings.ts'
export { clientVariableWarnings, ENVIRONMENT, variableWarnings } from './settings/variables.ts'
export { type StopRequest, stopRequest } from './stop-request.ts'
