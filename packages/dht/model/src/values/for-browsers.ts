// @halley/model/json: the JSON format of values, for web pages and workflows, which cannot load the
//   rest of the model.
export * from './json-format.ts'
