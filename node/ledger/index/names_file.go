package index

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// A volume of the name index is one file beside the database's own. It has a head, and then its blocks:
//
//	sections:8  end:4...  checksum:4             a bit for each section that it has, and where each block ends
//	(section:1  size:2  bytes:size)...  checksum:4
//
// Each bucket has a block with its rows, so a search reads one block per volume. The last block has nameRows.named.
// Checksums depend on the database's key, the volume and the block. So bytes from another place don't pass.

const (
	volumeSections = 64
	volumePrefix   = "names-"
	volumeFormat   = volumePrefix + "%06d.hashes"

	namedBlock     = nameBuckets
	volumeBlocks   = nameBuckets + 1
	volumeHeadSize = 8 + 4*volumeBlocks + crc32.Size
	// maxVolumeBlock is enough for a row of the largest size from each section.
	maxVolumeBlock = volumeSections*(3+1<<16) + crc32.Size
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

var errVolumeDamaged = errors.New("bytes are missing or do not match their checksum")

// sectionSet is a set of one volume's sections. Its methods take a section's number in the chain, or in the volume.
type sectionSet uint64

func (set sectionSet) has(section uint64) bool { return set>>(section%volumeSections)&1 != 0 }
func (set *sectionSet) add(section uint64)     { *set |= 1 << (section % volumeSections) }

// volumeRows is the content of a volume. The sections that it lacks are nil.
type volumeRows [volumeSections]*nameRows

func (v *volumeRows) sections() (set sectionSet) {
	for i, rows := range v {
		if rows != nil {
			set.add(uint64(i))
		}
	}
	return set
}

func volumeName(volume uint64) string { return fmt.Sprintf(volumeFormat, volume) }

func (x *Index) volumePath(volume uint64) string {
	return x.fs.PathJoin(x.dir, volumeName(volume))
}

// volumeSum returns the checksum of a block. The head counts as block volumeBlocks.
func (x *Index) volumeSum(volume uint64, block int, content []byte) uint32 {
	position := uint32(volume)*(volumeBlocks+1) + uint32(block)
	return crc32.Update(x.names.seed+position, castagnoli, content)
}

func (x *Index) encodeVolume(volume uint64, content *volumeRows) []byte {
	head := binary.BigEndian.AppendUint64(nil, uint64(content.sections()))
	file := make([]byte, volumeHeadSize)
	for block := range volumeBlocks {
		start := len(file)
		for section, rows := range content {
			if part := rows.partOf(block); len(part) > 0 {
				file = append(file, byte(section))
				file = binary.BigEndian.AppendUint16(file, uint16(len(part)))
				file = append(file, part...)
			}
		}
		file = binary.BigEndian.AppendUint32(file, x.volumeSum(volume, block, file[start:]))
		head = binary.BigEndian.AppendUint32(head, uint32(len(file)))
	}
	head = binary.BigEndian.AppendUint32(head, x.volumeSum(volume, volumeBlocks, head))
	copy(file, head)
	return file
}

// partOf returns what a section adds to a block. rows may be nil.
func (rows *nameRows) partOf(block int) []byte {
	if rows == nil || rows.named.empty() {
		return nil
	}
	if block != namedBlock {
		return rows.buckets[block]
	}
	part, _ := binary.Append(nil, binary.BigEndian, rows.named[:]) // its size is fixed
	return part
}

// decodeNamed decodes a section's part of namedBlock.
func decodeNamed(part []byte) (named places) {
	_, _ = binary.Decode(part, binary.BigEndian, named[:]) // an empty part has no places
	return named
}

// volumeFile is a volume that is open for reading. It stays the same if the file is replaced meanwhile.
type volumeFile struct {
	index  *Index
	number uint64
	file   vfs.File
	head   []byte
}

// withVolume opens a volume for a function. If the file is missing or damaged, the error wraps errVolumeDamaged.
func (x *Index) withVolume(volume uint64, use func(*volumeFile) error) (err error) {
	v := volumeFile{index: x, number: volume}
	if v.file, err = x.fs.Open(x.volumePath(volume)); err == nil {
		defer v.file.Close() // nothing is written
		v.head, err = v.read(volumeBlocks, 0, volumeHeadSize)
	}
	if err == nil {
		err = use(&v)
	}
	if errors.Is(err, os.ErrNotExist) || errors.Is(err, io.EOF) || errors.Is(err, syscall.EIO) {
		err = errVolumeDamaged
	}
	if err != nil {
		return fmt.Errorf("read %s: %w", volumeName(volume), err)
	}
	return nil
}

func (v *volumeFile) sections() sectionSet { return sectionSet(binary.BigEndian.Uint64(v.head)) }

// end returns where a block ends.
func (v *volumeFile) end(block int) int64 {
	if block < 0 {
		return volumeHeadSize
	}
	return int64(binary.BigEndian.Uint32(v.head[8+4*block:]))
}

// read checks the bytes of a block, and returns them without their checksum.
func (v *volumeFile) read(block int, from, to int64) ([]byte, error) {
	if to-from < crc32.Size || to-from > maxVolumeBlock {
		return nil, errVolumeDamaged
	}
	b := make([]byte, to-from)
	if n, err := v.file.ReadAt(b, from); n < len(b) && err != nil {
		return nil, err
	}
	content := b[:len(b)-crc32.Size]
	if v.index.volumeSum(v.number, block, content) != binary.BigEndian.Uint32(b[len(content):]) {
		return nil, errVolumeDamaged
	}
	return content, nil
}

// volumeBlock has each section's part of a block.
type volumeBlock [volumeSections][]byte

func (v *volumeFile) block(block int) (parts volumeBlock, _ error) {
	b, err := v.read(block, v.end(block-1), v.end(block))
	for len(b) > 0 {
		if len(b) < 3 || b[0] >= volumeSections {
			return parts, errVolumeDamaged
		}
		end := 3 + int(binary.BigEndian.Uint16(b[1:]))
		if end > len(b) {
			return parts, errVolumeDamaged
		}
		parts[b[0]] = b[3:end]
		b = b[end:]
	}
	return parts, err
}

// readBlock returns one block of a volume, and the sections that the volume has.
func (x *Index) readBlock(volume uint64, block int) (parts volumeBlock, sections sectionSet, err error) {
	err = x.withVolume(volume, func(v *volumeFile) (err error) {
		sections = v.sections()
		parts, err = v.block(block)
		return err
	})
	return parts, sections, err
}

// readVolume returns all of a volume.
func (x *Index) readVolume(volume uint64) (content volumeRows, err error) {
	err = x.withVolume(volume, func(v *volumeFile) error {
		named, err := v.block(namedBlock)
		if err != nil {
			return err
		}
		for section := range content {
			if v.sections().has(uint64(section)) {
				content[section] = &nameRows{named: decodeNamed(named[section])}
			}
		}
		for bucket := range nameBuckets {
			parts, err := v.block(bucket)
			if err != nil {
				return err
			}
			for section, rows := range content {
				if rows != nil {
					rows.buckets[bucket] = parts[section]
				}
			}
		}
		return nil
	})
	return content, err
}
