// @halley/cli-kit: what commands are made of. It reads arguments, settings and files, asks a node's
//   gateway, and prints to the terminal.
export * from './errors.ts'
export * from './gateway/ask.ts'
export * from './gateway/classes.ts'
export { failoverOf, firstNode, oneNode } from './gateway/failover.ts'
export {
  askAsOwner,
  askObject,
  askUntilAnswered,
  keyPages,
  type OwnedOptions,
  pagesOf
} from './gateway/objects.ts'
export { checkOwner, mayChange, OWNER_FILE } from './gateway/owner.ts'
export * from './gateway/retries.ts'
export * from './input/arguments.ts'
export * from './input/command.ts'
export { readCode, readSecret, readText } from './input/files.ts'
export { asTyped, millisArgument, readFlags, readLimits } from './input/flags.ts'
export { asJson, jsonBytesOf, parseLazily } from './input/lazy-json.ts'
export { isNotText, lineGroupsOf, linesOf, textOf, withShortLines } from './input/lines.ts'
export * from './input/streams.ts'
export { exactJson, typedValue } from './input/typed-value.ts'
export { readWebhooks, webhooksOption } from './input/webhooks.ts'
export { explain } from './output/explain.ts'
export * from './output/print.ts'
export * from './output/terminal.ts'
export {
  fileSettings,
  nodeSettingsOption,
  settingsSchema,
  withSettings
} from './settings/settings.ts'
export { clientVariableFaults, ENVIRONMENT, variableFaults } from './settings/variables.ts'
export { type StopRequest, stopRequest } from './stop-request.ts'
