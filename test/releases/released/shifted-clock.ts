// Preloaded into a node, so that it starts at the time at which its data folder was left.
const trueNow = Date.now
const shiftMs = Number(process.env.CLOCK_SHIFT_MS)

Date.now = () => trueNow() + shiftMs
