// leaderboard.aso.js: the ten best players, each with their best score.
const isEntry = (e) =>
  typeof e?.name === 'string' && e.name.length <= 40 && Number.isSafeInteger(e.score)
const byRank = (a, b) => b.score - a.score || (a.name < b.name ? -1 : 1)

function topTen(entries) {
  const top = []
  for (const { name, score } of entries.filter(isEntry).sort(byRank))
    if (top.length < 10 && !top.some((e) => e.name === name)) top.push({ name, score })
  return top
}

export default {
  top: [], // the state: replicated and versioned
  onUpdate(entry) {
    if (!isEntry(entry)) return null // refuses the update
    this.top = topTen([...this.top, entry])
  },
  // Runs when concurrent versions meet, such as after a network partition.
  onMerge: (versions) => ({
    top: topTen(versions.flatMap(({ state }) => [state.top].flat().slice(0, 10)))
  })
}
