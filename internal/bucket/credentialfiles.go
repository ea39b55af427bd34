package bucket

import (
	"cmp"
	"os"
	"path/filepath"
)

// CredentialFiles returns the files in which a keyring may look for credentials, whenever it needs some. They need not
// exist.
func CredentialFiles() []string {
	if cmp.Or(os.Getenv("AWS_ACCESS_KEY_ID"), os.Getenv("MINIO_ROOT_USER"), os.Getenv("MINIO_ACCESS_KEY")) != "" {
		return nil
	}
	if token := os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE"); token != "" {
		return []string{token}
	}
	home, _ := os.UserHomeDir() // without one, the default files aren't found
	files := []string{
		cmp.Or(os.Getenv("AWS_SHARED_CREDENTIALS_FILE"), filepath.Join(home, ".aws", "credentials")),
		cmp.Or(os.Getenv("AWS_CONFIG_FILE"), filepath.Join(home, ".aws", "config")),
	}
	if token := os.Getenv("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"); token != "" {
		files = append(files, token)
	}
	return files
}
