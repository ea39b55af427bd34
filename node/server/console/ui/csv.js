// Writes entries as CSV. The node makes the cells, so they are those of `exonode list -o csv`.

/**
 * Returns a line of a CSV file. It also quotes semicolons, at which spreadsheets split lines in many countries.
 * @param {string[]} cells
 */
export function csvLine(cells) {
	const quoted = cells.map((cell) => (/[",;]/.test(cell) ? `"${cell.replaceAll('"', '""')}"` : cell));
	return `${quoted.join(",")}\r\n`;
}

/**
 * Returns the first line of a CSV file. Its byte order mark makes Excel read UTF-8.
 * @param {string[]} columns
 */
export const csvHeader = (columns) => `\ufeff${csvLine(columns)}`;
