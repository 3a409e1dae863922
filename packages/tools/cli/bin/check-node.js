// Ends the process on a Node.js that is too old, before it reads code that it would reject as a
// syntax error.
if (Number.parseInt(process.version.slice(1), 10) < 26) {
  console.error(
    `Halley needs Node.js 26 or newer (https://nodejs.org), but this is ${process.version}.`
  )
  process.exit(1)
}
