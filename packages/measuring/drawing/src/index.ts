// The package `@halley/drawing`: draws the key space as SVG, for the console and the lab's reports.
export { drawKeySpace, type KeySpace, type Place, pointAt } from './key-space.ts'
export { element, escaped, type SvgElement, svgText } from './svg.ts'
